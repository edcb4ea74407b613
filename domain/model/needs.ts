/** The resources and ports that a task reserves. */
export interface Needs {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly generic: readonly { readonly kind: string; readonly count: number }[];
  readonly ports: readonly PortNeed[];
}

/** A host-mode port: one task per node may have it on each address. */
export interface PortNeed {
  /** The protocol and the port, such as `tcp/8080`. */
  readonly key: string;
  /** Empty for all addresses. */
  readonly address: string;
}

/** The resources that a replica had reserved on a node before its present task (`domain/orchestration/scheduler/reservation.ts`). */
export interface OldReservation {
  readonly nodeId: string;
  readonly needs: Needs;
  /** When the replica last used it, ms. */
  readonly since: number;
}
