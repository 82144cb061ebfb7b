// Oxlint rules for the wording of comments. They look at words, not at grammar, so they find the
// common ways to leave the subject out and let the rest pass.

/** Prepositions and conjunctions. A phrase that begins with one is not yet a statement. */
const connectives = wordSet(`about above across after against along among and around as at because
  before behind below beside besides between beyond but by during except for from if in inside into
  like of on once or outside over past per since so than through to towards under unless unlike
  until up upon via while with within without`);

/** First words that stand in for the subject, or point away from it. */
const standIns = wordSet("also ditto it its likewise not see such their these they those");

/** Adjectives that describe a value. Without a noun after them, they do not say which value. */
const adjectives = wordSet(`absent ascending borrowed descending empty encoded monotonic none null
  only optional present sorted undefined unique`);

/** After a comma, these words continue the opening phrase instead of beginning the main clause. */
const continuations = wordSet("although not such then though when where which who whose");

function wordSet(text: string): Set<string> {
  return new Set(text.split(/\s+/));
}

/** @param text - A comment without its markers, on one line. */
function lacksSubject(text: string): boolean {
  // Code, links and asides count as one word each, whatever punctuation they contain.
  const plain = text.replace(/`[^`]*`|\{@[^}]*\}|"[^"]*"|\([^)]*\)/g, "x").toLowerCase();
  const [sentence = ""] = plain.split(/[.;:](?: |$)|(?:^| )@/);
  const [[first = "", second] = [], ...clauses] = sentence
    .split(", ")
    .map((part) => part.trim().split(" "));
  if (standIns.has(first)) return true;
  if (adjectives.has(first)) return second === undefined || continuesPhrase(second);
  if (!connectives.has(first)) return false;
  // "For each key, the store keeps ..." reaches its subject after a comma.
  return !clauses.some((words) => words.length >= 3 && !continuesPhrase(words[0] ?? ""));
}

function continuesPhrase(word: string): boolean {
  return connectives.has(word) || continuations.has(word);
}

interface Context {
  readonly sourceCode: { getAllComments(): { type: string; value: string; loc: unknown }[] };
  report(problem: { loc: unknown; message: string }): void;
}

/** Makes a rule that reports each comment for which `isWrong` is true. */
function rule(isWrong: (text: string, isDoc: boolean) => boolean, message: string): object {
  return {
    create: (context: Context) => ({
      Program() {
        for (const { type, value, loc } of context.sourceCode.getAllComments()) {
          const text = value.replace(/(^|\s*\n)\s*\*?\s*/g, " ").trim();
          if (isWrong(text, type === "Block" && value.startsWith("*")))
            context.report({ loc, message });
        }
      },
    }),
  };
}

// oxlint-disable-next-line import/no-default-export -- Oxlint loads a plugin by its default export.
export default {
  meta: { name: "comments" },
  rules: {
    "no-pointer-to-file-head": rule(
      (text) =>
        /\b(head|header|top) of (the|this) (file|module)\b|\bsee (the )?file('s)? (head|comment)/i.test(
          text,
        ),
      "This comment sends the reader to the head of the file. Say here, in a sentence, what the " +
        "thing is or does, or delete the comment if the name says it all.",
    ),
    "has-subject": rule(
      (text, isDoc) => isDoc && lacksSubject(text),
      'This doc comment does not name its subject. Begin with a noun or a verb ("The id of the ' +
        'leader.", not "Of the leader."), or delete the comment if the name says it all.',
    ),
  },
};
