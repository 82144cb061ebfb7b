import { hash } from "node:crypto";
import { MessageBuffer } from "../message-buffer.ts";
import type { OtlpSettings } from "../sample-sink.ts";
import { Text } from "../text.ts";
import { type Attribute, type AttributeReader, Key, ranks, sortAttributes } from "./attributes.ts";
import type { FieldReader } from "./field-reader.ts";
import * as schema from "./schema.ts";

/** An OTLP resource: the entity that produces metrics, such as one process. */
export interface Resource {
  /**
   * A hash of all the resource's attributes, independent of their order: 16 bytes in hexadecimal.
   */
  readonly digest: string;
  /** Whether the resource has a `service.instance.id` that is not empty. */
  readonly hasInstance: boolean;
  /**
   * The labels added to every series of the resource: `job`, `instance` and the promoted
   * attributes.
   */
  readonly labels: readonly Attribute[];
  /** The labels of the resource's `target_info` series; undefined if it gets no such series. */
  readonly info: Attribute[] | undefined;
}

/**
 * Reads OTLP resources and scopes. Without an instance id, series with equal labels are distinct if
 * their resources or scopes differ. A SHA-256 digest tells them apart, so that a sender cannot
 * forge a collision.
 */
export class ResourceReader {
  readonly #reader: FieldReader;
  readonly #attributes: AttributeReader;
  readonly #promoted: ReadonlySet<string>;
  readonly #message = new MessageBuffer();
  readonly #job = new Key(Text.of("job"));
  readonly #instance = new Key(Text.of("instance"));

  constructor(reader: FieldReader, attributes: AttributeReader, settings?: OtlpSettings) {
    this.#reader = reader;
    this.#attributes = attributes;
    this.#promoted = new Set(settings?.promotedAttributes);
  }

  /**
   * Reads the resource of the current `ResourceMetrics` message, then rewinds the reader to the
   * message's start.
   */
  resource(): Resource {
    const reader = this.#reader;
    const { offset } = reader.wire;
    const all: Attribute[] = [];
    for (let field; (field = reader.next(schema.resourceMetrics));) {
      if (field !== "resource") reader.skip();
      else {
        const outerEnd = reader.enter();
        while (reader.next(schema.resource)) this.#attributes.read(all);
        reader.leave(outerEnd);
      }
    }
    reader.wire.offset = offset;
    this.#message.length = 0;
    const digest = this.#digest(all);
    const { identity, others } = this.#identify(all);
    const promoted = all
      .filter(({ key }) => this.#promoted.has(key.name))
      .map(({ key, value }) => ({ key, value, rank: ranks.promoted }));
    const hasInfo = others.length > 0 && identity.some(({ value }) => value.length > 0);
    return {
      digest,
      hasInstance: identity.some(({ key, value }) => key === this.#instance && value.length > 0),
      labels: [...identity, ...promoted],
      info: hasInfo ? [...others, ...identity] : undefined,
    };
  }

  /**
   * Reads the instrumentation scope of the current `ScopeMetrics` message, then rewinds the reader.
   *
   * @returns A hash of the resource and the scope, which tells apart series that have equal labels.
   */
  stream(resource: Resource): string {
    const reader = this.#reader;
    const { offset } = reader.wire;
    const all: Attribute[] = [];
    let name = reader.empty;
    let version = reader.empty;
    for (let field; (field = reader.next(schema.scopeMetrics));) {
      if (field !== "scope") reader.skip();
      else {
        const outerEnd = reader.enter();
        for (let part; (part = reader.next(schema.scope));) {
          if (part === "name") name = reader.bytes();
          else if (part === "version") version = reader.bytes();
          else this.#attributes.read(all);
        }
        reader.leave(outerEnd);
      }
    }
    reader.wire.offset = offset;
    const message = this.#message;
    message.length = 0;
    message.string(0x12, resource.digest);
    message.text(0x1a, name);
    message.text(0x22, version);
    return this.#digest(all);
  }

  /**
   * Hashes the contents of `#message` followed by the sorted attributes. The aggregator stores
   * these digests, so the computation must not change.
   */
  #digest(attributes: Attribute[]): string {
    sortAttributes(attributes, compareKeys);
    for (const { key, value } of attributes) this.#message.label(key.text, value);
    return hash("sha256", this.#message.bytes(), "hex").slice(0, 32);
  }

  #identify(all: readonly Attribute[]): { identity: Attribute[]; others: Attribute[] } {
    let namespace: Text | undefined;
    let service: Text | undefined;
    let instance: Text | undefined;
    const others: Attribute[] = [];
    for (const attribute of all) {
      const { key, value } = attribute;
      if (key.name === "service.namespace") namespace = value;
      else if (key.name === "service.name") service = value;
      else if (key.name === "service.instance.id") instance = value;
      else others.push(attribute);
    }
    const identity: Attribute[] = [];
    const rank = ranks.identity;
    if (instance !== undefined) identity.push({ key: this.#instance, value: instance, rank });
    if (service !== undefined) {
      const value = namespace === undefined ? service : Text.of(`${namespace}/${service}`);
      identity.push({ key: this.#job, value, rank });
    }
    return { identity, others };
  }
}

function compareKeys(a: Attribute, b: Attribute): number {
  return a.key.text.compare(b.key.text);
}
