// Serves the built page with made-up state, as `natswarm dashboard` does with a real one: for the tests in a browser, and to develop the page.
//   npm run page [PORT [SCENE]]

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { safeHeaders } from '../../../dashboard/server/guard.ts';
import { readPageFiles } from '../../../dashboard/server/page-files.ts';
import type {
  Access,
  Action,
  Line,
  PastEvents,
  PastState,
} from '../../../dashboard/model/protocol.ts';
import * as details from './details.ts';
import { type SceneName, scenes } from './scenes.ts';
import { type Draft, noon, wholeOf } from './swarm.ts';

export interface PageServer {
  readonly url: string;
  readonly token: string;
  /** What is shown from now on; open pages get it at once. */
  show(swarm: Draft): void;
  /** Sends a line to the pages that are open. */
  send(line: Line): void;
  /** Ends their streams, and refuses new ones until it is called with false. */
  setAway(isAway: boolean): void;
  /** Bodies of the actions that were carried out. */
  readonly done: readonly Action[];
  access: Access;
  /** Sent in place of the state, where it is set. */
  status: Line | undefined;
  close(): Promise<void>;
}

const token = 'a-token-for-tests';

export async function servePage(first: SceneName | Draft, port = 0): Promise<PageServer> {
  const files = readPageFiles('dist/page');
  let swarm = typeof first === 'string' ? scenes[first]() : first;
  let isAway = false;
  const streams = new Set<ServerResponse>();
  const done: Action[] = [];
  const send = (line: Line): void => {
    for (const stream of streams) stream.write(`${JSON.stringify(line)}\n`);
  };
  const heartbeat = setInterval(() => {
    if (self.status === undefined) send({ kind: 'changes', index: 481_220, at: noon });
  }, 3_000);
  const respond = async (req: IncomingMessage, res: ServerResponse): Promise<void> => {
    const { pathname, searchParams } = new URL(req.url ?? '/', 'http://page');
    const file = files.get(pathname);
    if (file) return void res.setHeader('content-type', file.type).end(file.content);
    if (!pathname.startsWith('/api/')) return answer(res, undefined);
    if (req.headers.authorization !== `Bearer ${token}`)
      return void res.writeHead(401).end('{"message":"the token is missing or wrong"}');
    if (isAway) return void res.destroy();
    if (pathname !== '/api/watch')
      return reply({ swarm, done, access: self.access }, pathname.slice(5), searchParams, req, res);
    streams.add(res);
    res.once('close', () => streams.delete(res));
    for (const line of [self.access, self.status ?? wholeOf(swarm)])
      res.write(`${JSON.stringify(line)}\n`);
  };
  const server: Server = createServer((req, res) => {
    for (const [name, value] of Object.entries(safeHeaders)) res.setHeader(name, value);
    respond(req, res).catch((error: unknown) => res.destroy(error as Error));
  });
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const self: PageServer = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    token,
    done,
    send,
    access: { kind: 'access', mayWrite: false, hasLogs: true },
    status: undefined,
    show(next) {
      swarm = next;
      send(wholeOf(swarm));
    },
    setAway(next) {
      isAway = next;
      if (isAway) for (const stream of streams) stream.destroy();
    },
    close: () =>
      new Promise((resolve) => {
        clearInterval(heartbeat);
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
  return self;
}

const answer = (res: ServerResponse, body: object | undefined): void => {
  if (body === undefined) res.writeHead(404).end('{"message":"not found"}');
  else res.setHeader('content-type', 'application/json').end(JSON.stringify(body));
};

interface Known {
  readonly swarm: Draft;
  readonly done: Action[];
  readonly access: Access;
}

async function reply(
  { swarm, done, access }: Known,
  path: string,
  query: URLSearchParams,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  const [noun = '', id = '', verb = ''] = path.split('/');
  const lines = (all: readonly object[]): void => {
    for (const line of all) res.write(`${JSON.stringify(line)}\n`);
    if (!query.has('follow')) res.end();
  };
  if (req.method === 'POST') {
    let text = '';
    for await (const piece of req as AsyncIterable<Buffer>) text += piece.toString();
    const action = JSON.parse(text) as Action;
    if (noun === 'preview') return answer(res, details.previewOf(swarm, action));
    if (!access.mayWrite) return void res.writeHead(403).end('{"message":"read-only"}');
    done.push(action);
    return answer(res, {});
  }
  if (verb === 'logs')
    return lines(
      noun === 'tasks'
        ? details.taskLog('shop_api.6')
        : details.serviceLog(swarm, id, Number(query.get('tail'))),
    );
  if (verb === 'why') return answer(res, details.whyOf(swarm, 'shop_search.10'));
  if (noun === 'services') return answer(res, details.serviceDetails(swarm, id));
  if (noun === 'nodes') return answer(res, details.nodeDetails(swarm, id));
  if (noun === 'networks') return answer(res, details.networkDetails(swarm, id));
  if (noun === 'domains') return answer(res, swarm.domains ?? details.domains);
  if (noun === 'usage') return answer(res, details.usageOf(swarm, query));
  if (noun === 'volumes') return answer(res, swarm.volumes ?? details.volumes);
  if (noun === 'releases') return answer(res, details.releases);
  if (noun === 'files') return answer(res, details.filesOf(swarm));
  if (noun === 'past') return answer(res, pastOf(Number(query.get('at'))));
  if (noun === 'events') return answer(res, eventsOf(swarm, query));
  return answer(res, undefined);
}

function eventsOf({ events }: Draft, query: URLSearchParams): PastEvents {
  const only = query.get('only')?.split(',');
  const wanted = events
    .filter(({ at }) => at >= Number(query.get('since')))
    .filter(
      ({ kind, action }) => !only || only.includes(kind) || only.includes(`${kind}.${action}`),
    );
  return { events: wanted.toSorted((a, b) => a.at - b.at) };
}

/** Any past time shows the same healthy swarm. */
function pastOf(at: number): PastState {
  const { nodes, services, networks, cells, troubles } = wholeOf(scenes.fine());
  return { at, nodes, services, networks, cells, troubles };
}
