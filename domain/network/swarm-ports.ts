/** Defaults of the TCP ports that daemons open. */
export const defaultPorts = { bus: 7_946, route: 7_947, images: 7_948 } as const;

/** UDP port of the WireGuard tunnel between nodes. */
export const wireguardPort = 7_946;
