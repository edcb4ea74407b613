/** The name of a connection with which a client finds out whether it was removed (docs/bus.md#connection-errors). */
export const probeName = 'natswarm-probe';
