/** Any value but an empty one turns off V8 flags and private fields of sockets. */
export const noInternalsVariable = "QUORATE_NO_NODE_INTERNALS";

/** False if the user has set {@link noInternalsVariable}, as for a Node whose internals changed. */
// oxlint-disable-next-line node/no-process-env -- It holds for libraries, too, and is no setting of one program.
export const canUseInternals: boolean = !process.env[noInternalsVariable];
