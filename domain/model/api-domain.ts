import * as v from 'valibot';
import type { Frozen } from './frozen.ts';

const status = v.picklist(['ok', 'sleeping', 'unchecked', 'stopped', 'pending', 'error']);

const route = v.object({
  Path: v.string(),
  Service: v.string(),
  Port: v.number(),
  /** The hostname that its requests are redirected to. */
  RedirectTo: v.exactOptional(v.string()),
  Status: status,
  /** Why its requests reach no task, or do not yet. */
  Error: v.exactOptional(v.string()),
  Waiting: v.exactOptional(v.string()),
  /** Whether the error goes away by itself if the application is only slow to start. A deploy waits for that. */
  MayPass: v.exactOptional(v.boolean()),
});

/** Times are in RFC 3339 format. */
export const domainSchema = v.object({
  /** The hostname. */
  ID: v.string(),
  Routes: v.array(route),
  /** The worst status of its routes, and the reason for one that is not an error. */
  Status: status,
  Reason: v.exactOptional(v.string()),
  /** The secret with the certificate; absent for ACME. */
  Secret: v.exactOptional(v.string()),
  /** Absent until there is a certificate. */
  ExpiresAt: v.exactOptional(v.string()),
  /** Whether the domain is waiting for its certificate, a task or a check, while nothing has failed. */
  Pending: v.exactOptional(v.boolean()),
  Error: v.exactOptional(v.string()),
  RetryAt: v.exactOptional(v.string()),
});

/** A routed hostname, as the API shows it. */
export type ApiDomain = Frozen<v.InferOutput<typeof domainSchema>>;
