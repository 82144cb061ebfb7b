/** A request to the catalog that is refused. Nothing was changed. */
export class CatalogError extends Error {
  override readonly name = "CatalogError";
  readonly code: "not-found" | "conflict" | "outdated";

  constructor(code: CatalogError["code"], message: string) {
    super(message);
    this.code = code;
  }
}
