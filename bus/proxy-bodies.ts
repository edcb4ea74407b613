import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import type { FrontSettings, Site } from '../domain/model/proxy.ts';
import { type ResponseProbe, responseStates } from '../domain/model/sockets.ts';
import { refusalBody } from './wire-fault.ts';
import { count, countWithin, cutLine, listOf, listWithin, reader, shortText } from './wire.ts';

/*
 * Schemas of the messages between the leader and the nodes for the HTTPS proxy. A site is a host name that the proxy serves.
 * Each `…From` function parses a message body, and returns undefined on a mismatch. That tells apart the messages that share a subject:
 * `SitesRequest` uses the agent's subject `sites`, and `ServeRequest` (a task starts or stops serving) uses the subject `serve`.
 */

/** A node's request for site changes after `version`. Versions are valid within one `feed`, which changes with the leader. */
const sitesRequest = v.object({ feed: shortText(100), version: count });
export type SitesRequest = Readonly<v.InferOutput<typeof sitesRequest>>;
export const sitesRequestFrom = reader(sitesRequest);

/** One page of changed sites. The leader responds only when there is a change. The last page also lists all host names in `hosts`. */
const sitesReply = v.object({
  ok: v.literal(true),
  ...sitesRequest.entries,
  changed: listOf<Site>(),
  hosts: v.exactOptional(listOf<string>()),
  gateway: v.string(),
  /** The key thumbprint of the swarm's ACME account, with which a proxy responds to certificate challenges. */
  thumbprint: v.string(),
  /** The settings for all sites. Optional, so that a proxy keeps serving while `node upgrade` has not reached the leader yet. */
  front: v.exactOptional(v.custom<FrontSettings>(() => true)),
});
export type SitesReply = Readonly<v.InferOutput<typeof sitesReply>>;
export const sitesReplyFrom = reader(v.union([sitesReply, refusalBody]));

/** The results of the site checks on a proxy's node. It shares the subject of `SitesRequest`. */
const checksReport = v.object({
  taskId: shortText(100),
  checked: listWithin(
    v.object({
      host: shortText(253),
      digest: count,
      error: v.exactOptional(cutLine(250)),
      /** True if `error` means that the check itself could not run. */
      isUnknown: v.exactOptional(v.boolean()),
      path: v.exactOptional(shortText(200)),
    }),
    limits.siteChecksPerMessage,
  ),
});
export type ChecksReport = Readonly<v.InferOutput<typeof checksReport>>;
export const checksReportFrom = reader(checksReport);

const flag = v.exactOptional(v.boolean());
const port = countWithin(1, 65_535);
const ports = listWithin(port, limits.taskSocketsMax);

/** The listening sockets of a task that the proxy routes to. It shares the subject of `ServeRequest`. */
const socketsReport = v.object({
  taskId: shortText(100),
  sockets: v.object({
    open: ports,
    /** The listeners that the proxy cannot reach, such as `127.0.0.1:3000`. */
    unreachable: listWithin(cutLine(60), limits.taskSocketsMax),
    /** The ports that the task's image exposes. */
    exposed: ports,
    /** True if the ports have been unchanged for so long that the application has probably finished starting. */
    isSettled: v.exactOptional(v.boolean()),
    /**
     * The result of the HTTP probe of each port. `state` is `awaited` before the port's first response, and `given` after it.
     * `isServerUp`: the HTTP server responds, but the application behind it does not respond. `isNew`: the probe has no result yet.
     */
    responses: v.exactOptional(
      listWithin(
        v.object({
          port,
          state: v.picklist(responseStates),
          isServerUp: flag,
          isClosed: flag,
          isNew: flag,
        }),
        limits.taskSocketsMax,
      ),
    ),
  }),
});
export const socketsReportFrom = reader(socketsReport);

/**
 * Parses the leader's response to a sockets report, or its refusal.
 * - `isReady`: the task listens on the ports of all its routes.
 * - `mustWait`: the node must not report the task as running yet, because that report would let a rollout continue.
 * - `probes`: the HTTP probes that the node should send to the task.
 * - `hasSuccessor`: an update depends on whether the task still fails to respond.
 */
export const socketsReplyFrom = reader(
  v.union([
    v.object({
      ok: v.literal(true),
      isReady: v.boolean(),
      mustWait: v.boolean(),
      probes: v.exactOptional(listOf<ResponseProbe>()),
      hasSuccessor: v.exactOptional(v.boolean()),
    }),
    refusalBody,
  ]),
);

/** Parses a node's query for how long a stopping task may finish its open requests. It shares the subject of `ServeRequest`. */
export const drainRequestFrom = reader(
  v.object({ taskId: shortText(100), drains: v.literal(true) }),
);

/** Parses the response to a drain query. `isDropped`: no reachable proxy routes to the task any more. `proxies`: their addresses. */
export const drainReplyFrom = reader(
  v.union([
    v.object({
      ok: v.literal(true),
      isDropped: v.boolean(),
      proxies: listOf<string>(),
      limitMs: count,
    }),
    refusalBody,
  ]),
);

/**
 * A node's request that a proxy probe a task's port on the node's behalf. It shares the subject of `ServeRequest`. With `isMalformed`,
 * the probe is an invalid HTTP request, which the task's HTTP server refuses even while the application does not respond.
 */
const relayRequest = v.object({ taskId: shortText(100), port, isMalformed: v.boolean() });
export type RelayRequest = Readonly<v.InferOutput<typeof relayRequest>>;
export const relayRequestFrom = reader(relayRequest);

/** Parses the result of a probe that a `RelayRequest` has asked for. */
export const relayReplyFrom = reader(
  v.object({ ok: v.literal(true), isSilent: v.boolean(), isClosed: flag }),
);
