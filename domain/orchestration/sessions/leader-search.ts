/**
 * Timeouts of the steps with which an agent gets a new session, after a lost connection or a change of leader, ms. The first attempts
 * are short, since a server may start a moment later; the last ones are long, since thousands of nodes may connect at once. The
 * leader derives from them how long it waits for its nodes.
 */
export const searchMs = {
  /** The first message of a server. */
  greeting: 2_000,
  /** The whole connection, with authentication. */
  connect: [3_000, 6_000, 10_000],
  /** Range of the random pauses between attempts. */
  connectSpread: [200, 1_000, 4_000, 10_000],
  /** The request for the node's membership. */
  description: 5_000,
  /** The response to a hello. A leader that may not respond yet ignores it and waits for another one. */
  hello: [1_500, 3_000, 5_000],
  /** The longest pause between two hellos. */
  helloPauseMax: 8_000,
} as const;

/** Time to admit one more node when all return together, ms: about 6 ms of CPU on a busy machine. */
const perNode = 20;

/** Returns how long a node may take to switch to a server that is already up, ms: one attempt to connect, and two hellos. */
export const switchMsMax = (nodes: number): number =>
  searchMs.connect[0] +
  searchMs.connectSpread[0] +
  searchMs.hello[0] +
  searchMs.hello[1] +
  nodes * perNode;

/** Returns how long a node may take to find its leader, ms, assuming that each step succeeds only on its last attempt. */
export function searchMsMax(nodes: number): number {
  const { greeting, connect, connectSpread, description, hello, helloPauseMax } = searchMs;
  const pauses = connectSpread.slice(0, connect.length);
  const steps = [greeting, ...connect, ...pauses, description, ...hello, helloPauseMax];
  return steps.reduce((sum, ms) => sum + ms, 0) + nodes * perNode;
}
