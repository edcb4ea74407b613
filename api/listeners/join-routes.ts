import type { IncomingMessage } from 'node:http';
import type { TLSSocket } from 'node:tls';
import * as v from 'valibot';
import type { JoinHandler } from '../../actors/node/manager/ports.ts';
import { startCheckRequestFrom } from '../../bus/bodies.ts';
import { packCheckpoint } from '../../bus/checkpoint-body.ts';
import { lenient } from '../../bus/wire.ts';
import { Fault } from '../../domain/common/errors.ts';
import { nodeLabelsFrom } from '../../domain/spec/node.ts';
import { PkiError, rejoinChannel } from '../../pki/mod.ts';

type Body = () => Promise<unknown>;

/** The handler of a route. It resolves with JSON or bytes, and rejects with a `Fault`. */
type JoinRoute = (
  handler: JoinHandler,
  req: IncomingMessage,
  body: Body,
  generation: number,
) => Promise<object>;

const text = v.optional(v.string(), '');
const joinRequestSchema = v.object({
  token: text,
  request: text,
  availability: text,
  addr: text,
  labels: v.optional(v.unknown()),
  featureLevel: lenient(v.number()),
});
const rejoinRequestSchema = v.object({ token: text, nodeId: text, request: text, proof: text });
const renewRequestSchema = v.object({ request: text });
const managerAddressesSchema = v.object({
  addr: v.string(),
  bus: v.string(),
  route: v.string(),
  featureLevel: lenient(v.number()),
});

/** Validates a request body against a schema. Throws a `Fault` that names the invalid field. */
function read<Schema extends v.GenericSchema>(
  schema: Schema,
  body: unknown,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, body, { abortEarly: true });
  if (result.success) return result.output;
  const field = v.getDotPath(result.issues[0]);
  const what = field === null ? 'the request must be an object' : `"${field}" must be a string`;
  throw new Fault('InvalidArgument', what);
}

/** The routes that a manager serves to nodes that have no bus connection. */
const routes: Readonly<Record<string, JoinRoute>> = {
  'GET /v1/ca': async (handler) => ({ root: handler.root() }),
  'POST /v1/join': async (handler, { socket }, body) => {
    const { labels, ...request } = read(joinRequestSchema, await body());
    return handler.certificates.admit(
      { ...request, labels: nodeLabelsFrom(labels) },
      socket.remoteAddress ?? '',
    );
  },
  'POST /v1/renew': async (handler, req, body) =>
    handler.certificates.renew(read(renewRequestSchema, await body()).request, certificateOf(req)),
  'POST /v1/rejoin': async (handler, { socket }, body) =>
    handler.certificates.rejoin(
      read(rejoinRequestSchema, await body()),
      channelOf(socket as TLSSocket),
    ),
  'GET /v1/manager': async (handler, req) => handler.offer(certificateOf(req)),
  'POST /v1/manager': async (handler, req, body) => {
    const certificate = certificateOf(req);
    await handler.enroll(certificate, read(managerAddressesSchema, await body()));
    return {};
  },
  'POST /v1/manager/start': async (handler, req, body) => {
    const certificate = certificateOf(req);
    const report = startCheckRequestFrom(await body());
    if (report === undefined) throw new Fault('InvalidArgument', 'invalid start of a manager');
    return handler.handleStart(certificate, report);
  },
  'GET /v1/manager/checkpoint/<generation>': async (handler, req, _, generation) =>
    packCheckpoint(handler.checkpoint(certificateOf(req), generation)),
};

/** Runs the route of a request, which may reject with a `Fault`. Returns undefined for an unknown path. */
export function routeJoinRequest(
  handler: JoinHandler,
  req: IncomingMessage,
  body: Body,
): Promise<object> | undefined {
  const [, generation = ''] = /\/(\d{1,12})$/.exec(req.url ?? '') ?? [];
  const path = (req.url ?? '').replace(/\d{1,12}$/, '<generation>');
  const route = `${req.method} ${path}`;
  return Object.hasOwn(routes, route)
    ? routes[route]?.(handler, req, body, Number(generation))
    : undefined;
}

/** Returns the peer's certificate (DER), whose key the handshake has proved. Throws a `Fault` if there is none. */
function certificateOf({ socket }: IncomingMessage): Buffer {
  const { raw } = (socket as TLSSocket).getPeerCertificate();
  // Node's types omit that the certificate is empty without one
  if ((raw as Buffer | undefined) === undefined)
    throw new Fault('Unauthenticated', 'a certificate of the cluster is needed');
  return raw;
}

/** Returns the value that identifies this TLS connection in a rejoin proof. Throws a `Fault` if it has no unique one. */
function channelOf(socket: TLSSocket): string {
  try {
    return rejoinChannel(socket);
  } catch (error) {
    throw error instanceof PkiError ? new Fault('InvalidArgument', error.message) : error;
  }
}
