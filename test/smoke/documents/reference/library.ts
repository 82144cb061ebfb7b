/** Reads the declarations that `quorate-client` ships, made as the build makes them. */
import assert from "node:assert/strict";
import { build } from "rolldown";
import { type ESTree, parseSync } from "rolldown/utils";
import { declarationsOf } from "../../../../.scripts/declarations.ts";
import { root } from "../../../support/documents.ts";
import { code, linkTo, page, prose, table } from "./markdown.ts";

/** The headings, by the kind of declaration. */
const headings = ["Functions and constants", "Classes", "Errors", "Types"] as const;

async function declarations(): Promise<string> {
  const options = declarationsOf({ client: "packages/app/src/index.ts" });
  const { output } = await build({ ...options, cwd: root, write: false });
  return output[0].code;
}

/** The top-level declarations of a file of types, and their comments. */
class Declarations {
  /** The local names by the exported ones. */
  readonly exports = new Map<string, string>();
  readonly #source: string;
  readonly #statements = new Map<string, { start: number; node: ESTree.Node }[]>();

  constructor(source: string) {
    this.#source = source;
    for (const statement of parseSync("client.d.ts", source).program.body) {
      const isExport = statement.type === "ExportNamedDeclaration";
      for (const { exported, local } of isExport ? statement.specifiers : [])
        this.exports.set(this.#raw(exported), this.#raw(local));
      const node = (isExport ? statement.declaration : undefined) ?? statement;
      const named = node.type === "VariableDeclaration" ? node.declarations[0] : node;
      if (named === undefined || !("id" in named) || named.id?.type !== "Identifier") continue;
      const { name } = named.id;
      const earlier = this.#statements.get(name) ?? [];
      this.#statements.set(name, [...earlier, { start: statement.start, node }]);
      if (isExport) this.exports.set(name, name);
    }
  }

  /** The heading under which a name is listed. */
  headingOf(local: string): (typeof headings)[number] {
    const type = this.#statements.get(local)?.[0]?.node.type ?? assert.fail(local);
    if (type === "ClassDeclaration") return local.endsWith("Error") ? "Errors" : "Classes";
    return /Function|Variable/.test(type) ? "Functions and constants" : "Types";
  }

  /** The summary, the signature and the members of a name, as blocks of Markdown. */
  describe(local: string): readonly string[] {
    return (this.#statements.get(local) ?? []).flatMap(({ start, node }) => {
      const body = bodyOf(node);
      const rows = (body?.members ?? []).flatMap((member) => {
        const signature = this.#text(member.start, member.end);
        const comment = this.#commentBefore(member.start);
        if (
          /^(#|private |protected |override readonly name =)/.test(signature) ||
          comment.includes("@internal")
        )
          return [];
        return [[code(signature), summaryOf(comment)]];
      });
      const signature = this.#text(node.start, body?.start ?? node.end).replace(/ ?[:=]$/, "");
      return [
        code(signature),
        summaryOf(this.#commentBefore(start)),
        table(["member", "meaning"], rows),
      ];
    });
  }

  #raw({ start, end }: ESTree.Node): string {
    return this.#source.slice(start, end);
  }

  /** Code without comments, and with the names that a user imports. */
  #text(start: number, end: number): string {
    const exported = new Map([...this.exports].map(([name, local]) => [local, name]));
    return this.#source
      .slice(start, end)
      .replaceAll(/\/\*.*?\*\//gs, "")
      .replaceAll(/\b[A-Z][\w$]*/g, (name) => exported.get(name) ?? name.replace(/\$\d+$/, ""))
      .trim()
      .replace(/^declare /, "")
      .replace(/;$/, "");
  }

  #commentBefore(start: number): string {
    const before = this.#source.slice(0, start).trimEnd();
    if (!before.endsWith("*/")) return "";
    return before.slice(before.lastIndexOf("/**") + 3, -2).replaceAll(/^ *\* ?/gm, "");
  }
}

/** The braces of a class, an interface or an object's type. */
function bodyOf(node: ESTree.Node): { start: number; members: readonly ESTree.Node[] } | undefined {
  if (node.type === "ClassDeclaration" || node.type === "TSInterfaceDeclaration")
    return { start: node.body.start, members: node.body.body };
  const id = node.type === "VariableDeclaration" ? node.declarations[0]?.id : undefined;
  const type = (id?.typeAnnotation as ESTree.TSTypeAnnotation | undefined)?.typeAnnotation;
  return type?.type === "TSTypeLiteral" ? { start: type.start, members: type.members } : undefined;
}

/** The first sentence of a doc comment, and the default that it names. */
function summaryOf(comment: string): string {
  const text = comment.replaceAll(/\{@link ([^}\s]+)\s*\}/g, "`$1`").replaceAll(/\s+/g, " ");
  const [description = "", ...tags] = text.split(/ (?=@[a-z]+ )/);
  const first = /^.*?[.:](?= [A-Z`]|$)(?<!:)/.exec(description.trim())?.[0] ?? description;
  const fallback = tags.find((tag) => tag.startsWith("@default "))?.slice("@default ".length);
  const ending = fallback === undefined ? "" : ` Default: ${fallback.trim().replace(/\.$/, "")}.`;
  return prose(`${first.trim()}${ending}`.trim());
}

/** The exports of `quorate-client`. */
export async function libraryPage(): Promise<string> {
  const library = new Declarations(await declarations());
  const sorted = [...library.exports].toSorted(([one], [other]) => (one < other ? -1 : 1));
  const groups = Map.groupBy(sorted, ([, local]) => library.headingOf(local));
  return page(
    "The library's API",
    "Everything that `quorate-client` exports. Most applications need only [`join`](#join) and the [`App`](#app) that it returns; [Node](../node.md) shows how to use them. " +
      "Your editor shows the full comments, with parameters and errors.",
    ...headings.flatMap((heading) => {
      const names = groups.get(heading) ?? [];
      return [
        `## ${heading}`,
        names.map(([name]) => linkTo(name)).join(", "),
        ...names.flatMap(([name, local]) => [`### ${name}`, ...library.describe(local)]),
      ];
    }),
  );
}
