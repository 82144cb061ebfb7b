/** What an installation would change about the files of one role. */
import type { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { parseDocument } from "yaml";
import { z } from "zod";
import type { ProgramSettings } from "../init/cluster-file.ts";
import { isMarked, marked, markingStep, stateSetting } from "../init/founded.ts";
import { certificatesIn, type Replacement } from "../init/replacement.ts";

/** The files of a role by their names. Each character of a text is one byte. */
export type Files = Readonly<Record<string, string>>;

/** The files that a role has on its host, and those that it is to get. */
export interface Change {
  readonly present: Files;
  readonly wanted: Files;
}

/** The files of the credentials for each port of the members. */
export const sides = [
  { port: "client", ca: "ca.crt", cert: "tls.crt", key: "tls.key" },
  { port: "peer", ca: "peer-ca.crt", cert: "peer.crt", key: "peer.key" },
] as const;

type Side = (typeof sides)[number];

/** The folder's files, with those of the host that a step of a replacement still needs. */
export function wantedFiles(given: Files, present: Files, step: Replacement["step"]): Files {
  if (step !== "trust" && step !== "switch") return given;
  const wanted = { ...given };
  for (const [name, text] of Object.entries(given)) {
    const own = present[name];
    if (own === undefined) continue;
    if (step === "trust" && /^(tls|peer)\./.test(name)) wanted[name] = own;
    if (name.endsWith("ca.crt"))
      wanted[name] = [...new Set(certificatesIn(text + own).map(String))].join("");
    if (name === "sender-tokens")
      wanted[name] = `${[...new Set(`${text}\n${own}`.match(/.+/g))].join("\n")}\n`;
  }
  return wanted;
}

/** The files with the line that says that the cluster exists, if the host's settings have it. */
export function keepingMark(given: Files, present: Files): Files {
  const { "settings.yaml": settings = "", "unit.conf": dropIn = "" } = given;
  if (!isMarked(present["settings.yaml"] ?? "")) return given;
  return { ...given, "settings.yaml": marked(settings, dropIn) };
}

/** The settings among the files; none if they cannot be read. */
export function settingsIn(files: Files): ProgramSettings {
  const document = parseDocument(files["settings.yaml"] ?? "");
  return z.record(z.string(), z.unknown()).safeParse(document.toJS()).data ?? {};
}

/**
 * Whether a running program has to restart. It follows new certificates, tokens and members by
 * itself.
 */
export function needsRestart(change: Change): boolean {
  const { present, wanted } = change;
  const lasting = (files: Files): ProgramSettings => {
    return { ...settingsIn(files), endpoints: [], join: [], [stateSetting]: "" };
  };
  const isFollowed = (name: string): boolean =>
    /^(tls|peer|ca|peer-ca|settings)\.|^sender-tokens$/.test(name);
  const textOf = (files: Files, name: string) => files[name]?.replace(markingStep, "");
  return (
    !isDeepStrictEqual(lasting(present), lasting(wanted)) ||
    // Only a restart closes the connections that were authenticated by a former authority.
    sides.some((side) => dropsAuthority(change, side)) ||
    Object.keys(wanted).some(
      (name) => !isFollowed(name) && textOf(wanted, name) !== textOf(present, name),
    )
  );
}

/** Whether the role would trust fewer authorities, or present a certificate of another. */
export function changesAuthority(change: Change, side: Side): boolean {
  const { present, wanted } = change;
  const [before] = certificatesIn(present[side.cert]);
  const [after] = certificatesIn(wanted[side.cert]);
  if (before === undefined || after === undefined) return false;
  const signsBoth = ({ publicKey }: X509Certificate): boolean =>
    before.verify(publicKey) && after.verify(publicKey);
  if (dropsAuthority(change, side)) return true;
  return !certificatesIn(wanted[side.ca]).some(signsBoth);
}

function dropsAuthority({ present, wanted }: Change, { ca }: Side): boolean {
  const kept = certificatesIn(wanted[ca]).map(String);
  return certificatesIn(present[ca]).some((each) => !kept.includes(String(each)));
}
