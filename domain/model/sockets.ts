/** The TCP ports of a routed task's container, as its node has observed them. */
export interface TaskSockets {
  /** The ports that accept the proxy's connections. */
  readonly open: readonly number[];
  /** The listeners that the proxy cannot reach, such as `127.0.0.1:3000`. */
  readonly unreachable: readonly string[];
  /** The ports that its image exposes. */
  readonly exposed: readonly number[];
  /** Whether the ports have been unchanged for so long that the application has probably finished starting. */
  readonly isSettled?: boolean;
  /** The probe results for the ports that the leader has named. */
  readonly responses?: readonly PortResponse[];
}

/**
 * Whether a port responds to HTTP probes. `awaited`: no response yet. `given`: it has responded. `overdue`: no response for minutes.
 * `unknown`: it closes the connection without a response (`isClosed`). Reports that version 0.2 has stored also have `unknown` and
 * `unconfirmed` if no proxy could send a probe.
 */
export const responseStates = ['awaited', 'given', 'overdue', 'unconfirmed', 'unknown'] as const;

export interface PortResponse {
  readonly port: number;
  readonly state: (typeof responseStates)[number];
  /** The application is silent, but its server has refused a malformed request. */
  readonly isServerUp?: boolean;
  /** The application closes the probe's connection without a response. */
  readonly isClosed?: boolean;
  /** No probe has failed or waited yet. */
  readonly isNew?: boolean;
}

/** The result of one probe. `silence` includes a refused connection, and a response in another protocol than the route's. */
export type ProbeResult = 'response' | 'closed' | 'silence';

/** A request to which a task should respond, with any status. */
export interface ResponseProbe {
  readonly port: number;
  readonly scheme: 'http' | 'https' | 'h2c';
  readonly host: string;
  readonly path: string;
}

/** The port on which a service without a port label last responded. It outlives the tasks, for requests that wait for the next one. */
export interface FoundPort extends Pick<TaskSockets, 'open' | 'exposed'> {
  readonly port: number;
  /** The one port that its spec or image named then. */
  readonly named?: number;
}
