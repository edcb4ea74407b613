import * as v from 'valibot';
import type { Site } from '../domain/model/proxy.ts';
import { refusalBody } from './wire-fault.ts';
import { count, listOf, reader, shortText } from './wire.ts';

/** The sites that a node has. Versions are valid within one `feed`, which changes with the leader. */
const sitesAsk = v.object({ feed: shortText(100), version: count });
export type SitesAsk = Readonly<v.InferOutput<typeof sitesAsk>>;
export const sitesAskFrom = reader(sitesAsk);

/** A `SitePage`. The leader responds only when there is a change. */
const sitesReply = v.object({
  ok: v.literal(true),
  ...sitesAsk.entries,
  changed: listOf<Site>(),
  hosts: v.exactOptional(listOf<string>()),
  gateway: v.string(),
  thumbprint: v.string(),
});
export type SitesReply = Readonly<v.InferOutput<typeof sitesReply>>;
export const sitesReplyFrom = reader(v.union([sitesReply, refusalBody]));
