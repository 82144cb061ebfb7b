import { redactUrls } from "@quorate/platform";

/** A file with more problems is not meant as a configuration. */
const maxSentences = 100;

/** Everything wrong with the settings, collected so that it can be reported at once. */
export class Problems {
  readonly sentences: string[] = [];
  /**
   * The exit code, as in etcd: 2 if a flag is unknown or its text cannot be parsed, 1 for
   * everything else.
   */
  exitCode: 1 | 2 = 1;

  add(problem: string): void {
    const sentence = redactUrls(problem);
    if (this.sentences.length >= maxSentences) return;
    // Several options may be derived from the same text.
    if (!this.sentences.includes(sentence)) this.sentences.push(sentence);
  }

  /** Adds a mistake that only a command line can contain. */
  addUnreadable(sentence: string): void {
    this.add(sentence);
    this.exitCode = 2;
  }
}
