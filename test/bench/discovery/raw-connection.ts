import { connect, type Socket } from "node:net";

/** All connections read into it, one after the other. */
const buffer = Buffer.alloc(256 * 1024);

/** A minimal HTTP client. It reads every byte of a response, and keeps only its index. */
export class RawConnection {
  readonly #socket: Socket;
  readonly #headers: string;
  #response = Promise.withResolvers<{ readonly index: number }>();
  #index = 0;
  #missingBytes = 0;

  constructor(port: number, encoding: "identity" | "gzip") {
    this.#headers = `Host: 127.0.0.1\r\nAccept-Encoding: ${encoding}\r\n`;
    const callback = (size: number): boolean => {
      this.#read(size);
      return true;
    };
    this.#socket = connect({ host: "127.0.0.1", port, onread: { buffer, callback } })
      .on("error", (error) => this.#response.reject(error))
      .on("close", () => this.#response.reject(new Error("The connection was closed")));
  }

  /** Resolves when the last byte of the response has arrived. */
  get(path: string): Promise<{ readonly index: number }> {
    this.#response = Promise.withResolvers();
    this.#socket.write(`GET ${path} HTTP/1.1\r\n${this.#headers}\r\n`);
    return this.#response.promise;
  }

  close(): void {
    this.#socket.destroy();
  }

  #read(size: number): void {
    if (this.#missingBytes === 0) {
      const end = buffer.subarray(0, size).indexOf("\r\n\r\n");
      const head = buffer.toString("latin1", 0, end);
      const length = /^HTTP.1.1 200 .*\ncontent-length: (\d+)/is.exec(head)?.[1];
      if (length === undefined)
        return this.#response.reject(new Error(`Expected 200 and a length: ${head}`));
      this.#index = Number(/\nx-consul-index: (\d+)/i.exec(head)?.[1]);
      this.#missingBytes = end + 4 + Number(length);
    }
    this.#missingBytes -= size;
    if (this.#missingBytes === 0) this.#response.resolve({ index: this.#index });
  }
}
