/** A stored value is damaged, or holds what no known M3 writes. */
export class StoredFormError extends Error {
  override readonly name = "StoredFormError";
  readonly code = "malformed-rules";
  /** Where the damage is, such as `mapping rule "cpu", snapshot 2, storage policy 1`. */
  readonly place: string;
  readonly problem: string;

  constructor(place: string, problem: string) {
    super(`Cannot read stored rules: ${place}: ${problem}`);
    this.place = place;
    this.problem = problem;
  }
}
