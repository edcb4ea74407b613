// What managers and nodes of released versions said to one another (test/fixtures/messages), read as this version reads it. What they read
// is what they wrote: so each message, written anew from what was read, has to be the same to them.

import type { IncomingMessage } from 'node:http';
import { describe, expect, test } from '@jest/globals';
import { logOffer } from '../../../actors/node/manager/log-membership.ts';
import type { JoinHandler } from '../../../actors/node/manager/ports.ts';
import { answerJoin } from '../../../api/listeners/join-routes.ts';
import * as managers from '../../../bus/bodies.ts';
import { decodeBody, type Encoding, encodeBody, packedBytes } from '../../../bus/codec.ts';
import { networkNewsFrom, tableAppliedFrom, tablesAskFrom } from '../../../bus/network-bodies.ts';
import {
  type Assign,
  assignFrom,
  heartbeatFrom,
  helloFrom,
  helloReplyFrom,
  leaderTermFrom,
  membershipFrom,
  statusReplyFrom,
  statusUpdatesFrom,
} from '../../../bus/protocol.ts';
import { WholeTasks } from '../../../domain/assign/whole-tasks.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { taskFrom, templateKey } from '../../../domain/model/template.ts';
import { Store } from '../../../domain/store/store.ts';
import { readProjectFile } from '../../support/project-files.ts';

type Fields = Readonly<Record<string, unknown>>;
interface Message {
  readonly name: string;
  readonly encoding: Encoding;
  readonly body: string;
}
const messagesOf = (version: string): readonly (readonly [string, unknown])[] =>
  (JSON.parse(readProjectFile(`test/fixtures/messages/${version}.json`)) as readonly Message[]).map(
    ({ name, encoding, body }) => [name, decodeBody(Buffer.from(body, 'base64'), encoding)],
  );

/** Nothing is read of it. */
const empty = (body: unknown): unknown => body;

async function placeFrom(body: unknown): Promise<unknown> {
  let told: unknown;
  const enroll: JoinHandler['enroll'] = async (_, place) => {
    told = place;
  };
  const socket = { getPeerCertificate: () => ({ raw: Buffer.alloc(0) }) };
  const request = { url: '/v1/manager', method: 'POST', socket } as unknown as IncomingMessage;
  await answerJoin({ enroll } as JoinHandler, request, () => Promise.resolve(body));
  return told;
}

/** By message, what reads it. Certificates (`/v1/join`, `/v1/renew`) are in test/cluster/upgrade-*.test.ts. */
const readers: Readonly<Record<string, (body: unknown) => unknown>> = {
  'agent.*.applied': tableAppliedFrom,
  'agent.*.beat': heartbeatFrom,
  'agent.*.hello': (body) => {
    const { description, ...hello } = helloFrom(body) ?? {};
    // its level is told beside the description, too
    const { featureLevel: _, ...told } = description ?? {};
    return { ...hello, description: told };
  },
  'agent.*.hello reply': helloReplyFrom,
  'agent.*.leave': empty,
  'agent.*.leave reply': statusReplyFrom,
  'agent.*.status': (body) => ({ updates: statusUpdatesFrom(body) }),
  'agent.*.status reply': statusReplyFrom,
  'agent.*.tables': tablesAskFrom,
  'manager.*.abdicate': managers.abdicationFrom,
  'manager.*.beat': managers.leaderHeartbeatFrom,
  'manager.*.beat reply': managers.heartbeatReplyFrom,
  'manager.*.canvass': managers.preVoteFrom,
  'manager.*.canvass reply': (body) => ({ silent: managers.silenceFrom(body) }),
  'manager.*.command': managers.forwardedCommandFrom,
  'manager.*.command reply': managers.forwardReplyFrom,
  'manager.*.excuse': managers.excuseFrom,
  'manager.*.index': empty,
  'manager.*.index reply': managers.indexReplyFrom,
  'natswarm.v1.leader': leaderTermFrom,
  'node.*.membership': membershipFrom,
  'node.*.network': networkNewsFrom,
  'POST /v1/manager': placeFrom,
};
/** What this version need not know: whose report it is, and a key that certificates are issued for. */
function withoutUnread(name: string, body: unknown): unknown {
  const { session, description, ...rest } = body as { session?: string; description?: Fields };
  if (name === 'agent.*.status') return rest;
  if (name !== 'agent.*.hello') return body;
  const { publicKey: _, ...tls } = (description?.['tls'] ?? {}) as Fields;
  return { ...rest, session, description: { ...description, tls } };
}
const written = (body: unknown): unknown => decodeBody(encodeBody(body, 'msgpack'), 'msgpack');

describe.each(['8ddd89b', '1506cad'])('%s', (version) => {
  const messages = messagesOf(version);

  test('every message is read, and is the same when it is written anew', async () => {
    for (const [name, body] of messages) {
      const read = readers[name];
      if (read === undefined) continue;
      expect([name, written(await read(body))]).toEqual([name, withoutUnread(name, body)]);
    }
    expect(Object.keys(readers)).toEqual(
      expect.arrayContaining(
        messages.map(([name]) => name).filter((name) => !/assign|\/v1\/(?!manager$)/.test(name)),
      ),
    );
  });

  test('what managers tell of the log is what they are told', () => {
    const [, told] = messages.find(([name]) => name === 'GET /v1/manager reply') ?? [];
    if (told !== undefined)
      expect(Object.keys(logOffer(new Store(), 1))).toEqual(
        expect.arrayContaining(Object.keys(told as Fields)),
      );
  });
});

const assignsOf = (version: string): readonly unknown[] =>
  messagesOf(version).flatMap(([name, body]) => (name === 'node.*.assign' ? [body] : []));

test('assignments of 1506cad are read as they are', () => {
  for (const body of assignsOf('1506cad')) expect(assignFrom(body)).toEqual(body);
});

test('assignments of 8ddd89b are read, and its nodes get them as its managers made them', () => {
  const assigns = assignsOf('8ddd89b') as readonly Omit<Assign, 'templates' | 'ended' | 'more'>[];
  expect(assigns.length).toBeGreaterThan(2);
  for (const body of assigns) {
    const { templates = [], put = [] } = assignFrom(body) ?? {};
    const tasks = put.map((own): Task => {
      const template = templates.find((one) => templateKey(one) === templateKey(own));
      if (template === undefined) throw new Error(`no spec of ${own.id}`);
      return taskFrom(own, template);
    });
    const parts = new WholeTasks({
      ids: tasks.map(({ id }) => id),
      task: (id) => tasks.find((task) => task.id === id),
      sizeOf: packedBytes,
    });
    const { full: _, remove: __, ...part } = parts.next()?.part ?? {};
    expect(written({ ...body, ...part })).toMatchObject({ ...body });
  }
});
