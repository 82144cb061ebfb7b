import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandLine } from "../src/standalone/exporter-options.ts";

describe("commandLine.parse", () => {
  it("has defaults for everything", () => {
    assert.deepEqual(commandLine.parse([], {}), {
      kind: "run",
      options: {
        endpoints: ["127.0.0.1:2379"],
        listenHost: "127.0.0.1",
        listenPort: 9379,
        hostAllowList: [],
        corsOrigins: [],
        registryPrefix: "/quorate/registry/",
        elections: [],
        pollMillis: 5_000,
        stalenessLimitMillis: 60_000,
        logLevel: "info",
        user: undefined,
        passwordFile: undefined,
        caFile: undefined,
        certFile: undefined,
        keyFile: undefined,
      },
      warnings: [],
    });
  });

  it("takes a flag before the environment before the default", () => {
    const command = commandLine.parse(["--poll-interval=1.5s", "--endpoints", "a:1, b:2,a:1"], {
      QUORATE_EXPORTER_POLL_INTERVAL: "9s",
      QUORATE_EXPORTER_LISTEN_ADDRESS: "[::1]:0",
      QUORATE_EXPORTER_ELECTION_PREFIX: "e/a,e/b/",
      QUORATE_EXPORTER_REGISTRY_PREFIX: "r",
      OTHER: "x",
    });
    assert.ok(command.kind === "run");
    assert.equal(command.options.pollMillis, 1_500);
    assert.deepEqual(command.options.endpoints, ["a:1", "b:2"]);
    assert.deepEqual(command.options.elections, ["e/a", "e/b"]);
    assert.equal(command.options.registryPrefix, "r/");
    assert.deepEqual([command.options.listenHost, command.options.listenPort], ["::1", 0]);
  });

  it("names every problem at once", () => {
    const words = [
      "--endpoints=,",
      "--listen-address=nowhere",
      "--registry-prefix=",
      "--poll-interval=1ms",
      "--registry-staleness-limit=soon",
      "--log-level=loud",
      "--user=root",
      "--cert=c.pem",
      "--nonsense=1",
      "stray",
      "--cacert",
    ];
    const command = commandLine.parse(words, {});
    assert.deepEqual(command, {
      kind: "invalid",
      problems: [
        'flag "--nonsense" is not known: see quorate-exporter --help',
        "--cacert has no value: expected FILE",
        'unexpected argument "stray"',
        '--listen-address is "nowhere": expected HOST:PORT',
        '--registry-prefix is "": expected a prefix that is not empty',
        '--poll-interval is "1ms": expected a duration from 100ms to 24h such as 5s',
        '--registry-staleness-limit is "soon": expected a duration from 1s to 1y such as 60s',
        '--endpoints is ",": expected at least one, such as 127.0.0.1:2379',
        "--user needs --password-file",
        "--cert needs --key",
        '--log-level is "loud": expected debug, info, warn, error',
      ],
    });
  });

  it("starts beside a service of its own name, whose variables Kubernetes gives it", () => {
    const command = commandLine.parse([], {
      QUORATE_EXPORTER_PORT: "tcp://10.0.0.9:9379",
      QUORATE_EXPORTER_POLL_INTERVAL: "9s\r",
    });
    assert.ok(command.kind === "run");
    assert.deepEqual(command.warnings, ["unrecognized environment variable QUORATE_EXPORTER_PORT"]);
    assert.equal(command.options.pollMillis, 9_000);
  });

  it("helps, with every flag in the text", () => {
    for (const words of [["--help", "--nonsense"], ["-h"], ["help"]]) {
      assert.deepEqual(commandLine.parse(words, {}), { kind: "help" });
    }
    for (const word of ["--version", "-v", "version"]) {
      assert.deepEqual(commandLine.parse([word], {}), { kind: "version" });
    }
    for (const name of ["endpoints", "listen-address", "election-prefix", "cacert"]) {
      assert.ok(commandLine.helpText().includes(`--${name} `), name);
    }
  });
});
