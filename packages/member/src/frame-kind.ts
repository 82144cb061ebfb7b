/** What a frame between members contains; the numbers are those on the wire. */
export const FrameKind = {
  hello: 1,
  welcome: 2,
  refusal: 3,
  ping: 4,
  pong: 5,
  raft: 6,
  forward: 7,
  forwardRefused: 8,
  request: 9,
  response: 10,
  snapshotBegin: 11,
  snapshotChunk: 12,
  snapshotEnd: 13,
  clusterRequest: 14,
  clusterDescription: 15,
  /** What the receiver has acknowledged or, with any other size, the sender's term history. */
  acknowledgedState: 16,
  joinRequest: 17,
  joinResponse: 18,
} as const;

/** One of the numbers of {@link FrameKind}. */
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];
