import { connect, type Socket } from "node:net";

/**
 * Finds out whether a silent member still runs: the kernel accepts connections for a process that
 * is busy or paused.
 */
export class ListeningCheck implements Disposable {
  isAccepted = false;
  readonly #timer: NodeJS.Timeout;
  #socket: Socket | undefined;

  /** Connects to the URL's port after a delay, unless it is disposed of before. */
  constructor(url: string, delayMillis: number) {
    this.#timer = setTimeout(() => {
      if (!URL.canParse(url) || url.startsWith("unix:")) return;
      const { protocol, hostname, port } = new URL(url);
      const host = hostname.replace(/^\[|\]$/g, "");
      this.#socket = connect(Number(port || (protocol === "https:" ? 443 : 80)), host)
        .on("connect", () => (this.isAccepted = true))
        .on("error", () => undefined);
    }, delayMillis);
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
    this.#socket?.destroy();
  }
}
