/** The name of a connection with which a client finds out whether it was removed (docs/internals/bus.md#clients). */
export const probeName = 'natswarm-probe';
