/** `file:line` of an expression. The rules that Prometheus has loaded have no line number. */
export function expressionSource({
  file,
  line,
}: {
  readonly file: string;
  readonly line: number;
}): string {
  return line === 0 ? file : `${file}:${line}`;
}
