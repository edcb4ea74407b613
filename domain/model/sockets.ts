/** The TCP ports of a routed task's container, as its node has observed them. */
export interface TaskSockets {
  /** They accept the proxy's connections. */
  readonly open: readonly number[];
  /** Other listeners, such as `127.0.0.1:3000`. */
  readonly unreachable: readonly string[];
  /** The ports that its image names. */
  readonly exposed: readonly number[];
  /** They have not changed for so long that the application has probably finished starting. */
  readonly isSettled?: boolean;
  /** Of the ports that the leader has named. */
  readonly responses?: readonly PortResponse[];
}

/**
 * `awaited`: no response yet. `overdue`: none for minutes. `unknown`: see `isClosed`. Reports that 0.2 has stored also have
 * `unknown` and `unconfirmed` if no proxy could ask.
 */
export const responseStates = ['awaited', 'given', 'overdue', 'unconfirmed', 'unknown'] as const;

export interface PortResponse {
  readonly port: number;
  readonly state: (typeof responseStates)[number];
  /** The application is silent, but its server has refused a malformed request. */
  readonly isServerUp?: boolean;
  /** It closes the probe's connection. */
  readonly isClosed?: boolean;
  /** No probe has failed or waited yet. */
  readonly isNew?: boolean;
}

/** `silence` includes a refused connection, and a response in another protocol than the route's. */
export type ProbeResult = 'response' | 'closed' | 'silence';

/** A request to which a task should respond, with any status. */
export interface ResponseProbe {
  readonly port: number;
  readonly scheme: 'http' | 'https' | 'h2c';
  readonly host: string;
  readonly path: string;
}

/** The port on which a service without a port label last answered. It outlives the tasks, for requests that wait for the next one. */
export interface FoundPort extends Pick<TaskSockets, 'open' | 'exposed'> {
  readonly port: number;
  /** The one port that its spec or image named then. */
  readonly named?: number;
}
