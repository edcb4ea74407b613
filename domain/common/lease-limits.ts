/** The part of `limits` for the actors and consumers of clients. */
export const leaseLimits = {
  /** Actors of one client with stored states, each of at most `commandTextLengthMax` characters. */
  actorsPersistedMax: 100,
  /** Pending requests of a manager to actors of clients; with more, the oldest fails. */
  actorRequestsMax: 16_384,
  /** Event consumers of one client, each of which keeps a request open. */
  consumersMax: 24,
  /** All leases of one client, for consumers and actors together. */
  leasesMax: 100,
  /** How long a lease outlives its last renewal, ms. */
  leaseMsDefault: 3_000,
  leaseMsMin: 1_000,
  leaseMsMax: 600_000,
  /** Entries in each list of a consumer's filter. */
  consumerFilterMax: 64,
  /** How long a consumer's request may wait for an event, ms. */
  consumerWaitMsMax: 10_000,
  /** A consumer is stalled if an event has waited this long, and none was acknowledged meanwhile, ms. */
  consumerStallMs: 60_000,
} as const;
