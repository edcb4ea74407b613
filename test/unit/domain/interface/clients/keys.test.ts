import { describe, expect, test } from '@jest/globals';
import { keyRequestIn, UsageError } from '../../../../../domain/interface/clients/key-grammar.ts';
import {
  keysOf,
  stacksOf,
  unauthorizedKeys,
  withAuthorizedKeys,
} from '../../../../../domain/interface/clients/keys.ts';
import {
  holdsPermission,
  requirePermission,
  requireStackPermission,
} from '../../../../../domain/interface/clients/permissions.ts';
import type { Definition } from '../../../../../domain/interface/operations/definition.ts';
import { busOperations } from '../../../../../domain/interface/operations/mod.ts';
import type { Client } from '../../../../../domain/model/client.ts';
import { now, World } from '../commands/helpers.ts';

const publicKey = (letter = 'A'): string =>
  `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${letter.repeat(43)}`;

function worldWith(...specs: readonly object[]): World {
  const world = new World();
  for (const spec of specs)
    world.run('client.create', {
      spec: { Name: 'ci', Allow: ['ship:shop'], PublicKey: publicKey(), ...spec },
    });
  return world;
}

test.each([
  [{ Allow: ['ship:shop', 'read'] }, 'only the permissions view:STACK and ship:STACK'],
  [{ Allow: [] }, 'only the permissions'],
  [{ Allow: ['ship:shop', 'ship:blog'] }, 'only one stack'],
  [{ Allow: ['ship:'] }, 'unknown right'],
  [{ Allow: ['ship:*'] }, 'unknown right'],
  [{ PublicKey: `${publicKey()}\n${publicKey('B')}` }, 'PublicKey must be'],
  [{ PublicKey: `pty ${publicKey()}` }, 'PublicKey must be'],
  [{ Name: 'ci\nssh-ed25519' }, 'invalid name'],
])('a key with %j is refused', (spec, text) => {
  expect(() => worldWith(spec)).toThrow(text);
});

test('two keys cannot share a public key', () => {
  expect(() => worldWith({}, { Name: 'other' })).toThrow('another client has this public key');
});

describe('permissions', () => {
  const clientWith = (...Allow: string[]): Client =>
    ({ id: 'c', spec: { Name: 'ci', Labels: {}, Allow } }) as never;
  const inShop = { Name: 'shop_web', Labels: { 'com.docker.stack.namespace': 'shop' } };

  /** Returns the operations that the client may call for the stack `shop` or its service, besides those of every client. */
  const allowedTo = (client: Client): readonly string[] =>
    [...busOperations]
      .flatMap(([name, definition]) => {
        const isOfService = ['service', 'logs'].includes(definition.permission);
        try {
          if (definition.forStack && !isOfService)
            requireStackPermission(client, name, { id: 'shop' });
          else requirePermission(client, name, definition, isOfService ? inShop : undefined);
          return definition.permission === 'any' ? [] : name;
        } catch {
          return [];
        }
      })
      .toSorted();

  test.each([
    ['view:shop', ['service.logs', 'stack.status']],
    [
      'ship:shop',
      [
        'release.wait',
        'service.logs',
        'stack.restart',
        'stack.rollback',
        'stack.ship',
        'stack.status',
      ],
    ],
    ['ship:sho', []],
    ['ship:shop_web', []],
  ])('%s allows %j', (word, operations) => {
    expect(allowedTo(clientWith(word))).toEqual(operations);
  });

  test('view does not allow the output of a command that somebody runs in the stack', () => {
    const run = { ...inShop, Labels: { ...inShop.Labels, 'natswarm.job.copy-of': 'shop_web' } };
    const definition = busOperations.get('service.logs') as Definition;
    const read = (word: string): void =>
      requirePermission(clientWith(word), 'service.logs', definition, run);
    expect(() => read('view:shop')).toThrow('needs the permission');
    expect(() => read('logs')).not.toThrow();
  });

  test('ship includes view of its stack only, and read does not, because it lacks the logs', () => {
    const holds = (own: string, word: string): boolean => holdsPermission(clientWith(own), word);
    expect([
      holds('ship:shop', 'view:shop'),
      holds('ship:shop', 'view:blog'),
      holds('view:shop', 'ship:shop'),
      holds('read', 'view:shop'),
    ]).toEqual([true, false, false, false]);
  });
});

describe('authorized_keys', () => {
  const socket = '/run/natswarm/api.sock';
  const keys = keysOf(worldWith({}).store);
  const line = `restrict,command="natswarm key-session id1 ${socket}" ${publicKey()} natswarm:ci\n`;
  const ofOtherDaemon = line.replace(socket, '/tmp/other.sock');

  test.each(['', 'ssh-rsa AAAA ann', '# José\r\nssh-rsa AAAA ann\r\n\r\n', ofOtherDaemon])(
    'gains and loses a key, and keeps %j as it is',
    (content) => {
      const written = withAuthorizedKeys(content, keys, socket);
      expect(written).toBe(line + content);
      expect(withAuthorizedKeys(written, keys, socket)).toBe(written);
      expect([content, written].map((text) => unauthorizedKeys(text, keys, socket))).toEqual([
        keys,
        [],
      ]);
      expect(withAuthorizedKeys(written, [], socket)).toBe(content);
    },
  );

  test('a line that has lost its restriction does not count', () => {
    expect(unauthorizedKeys(line.replace('restrict,', ''), keys, socket)).toEqual(keys);
  });
});

describe('the grammar', () => {
  const parse = (command: string, allow = ['ship:shop', 'view:staging']) =>
    keyRequestIn(command, stacksOf(allow), now);

  test.each([
    [
      'ship ghcr.io/acme/shop:4f2a9c1',
      { verb: 'ship', stack: 'shop', images: [{ image: 'ghcr.io/acme/shop:4f2a9c1' }] },
    ],
    [
      'ship  web=a:1 --timeout=90s job=a:2',
      {
        images: [
          { service: 'web', image: 'a:1' },
          { service: 'job', image: 'a:2' },
        ],
        timeoutMs: 90_000,
      },
    ],
    ['ship --from staging', { stack: 'shop', from: 'staging', images: [] }],
    ['rollback 7', { verb: 'rollback', stack: 'shop', to: 7 }],
    ['restart web', { verb: 'restart', names: ['web'] }],
    ['status staging --json', { verb: 'status', stack: 'staging', isJson: true }],
    ['logs', { names: ['shop'], follow: false }],
    [
      'logs web -f -n 5 --since 2h',
      { names: ['web'], follow: true, tail: 5, sinceMs: now - 7_200_000 },
    ],
  ])('reads %s', (command, request) => {
    expect(parse(command)).toMatchObject(request);
  });

  const commands = [
    'ship X',
    'ship web=X',
    'ship X=a:1',
    'ship --from X',
    'ship a:1 --timeout X',
    'rollback X',
    'restart X',
    'status X',
    'logs X',
    'logs --since X',
    'logs --tail X',
    'X',
  ];
  const syntax = [
    '$(id)',
    '`id`',
    'a;id',
    'a|id',
    'a&',
    'a>b',
    "'a'",
    '"a"',
    'a\nid',
    'a\tb',
    '*',
    '~',
    'a\\',
    '\u001b[2J',
    '\0',
  ];

  test.each(commands)('refuses shell syntax in "%s"', (command) => {
    for (const word of syntax)
      expect(() => parse(command.replace('X', () => word))).toThrow(UsageError);
  });

  test.each([
    '',
    'sh',
    'internal-sftp',
    '/usr/lib/openssh/sftp-server',
    'scp -t /root',
    'docker system dial-stdio',
    'natswarm deploy',
    'constructor',
    'ship',
    'ship a:1 --from staging',
    'ship --from',
    'ship web=',
    'ship a:1 -H tcp://host',
    'logs --host=tcp://host',
    'ship a:1 --timeout 2h',
    'rollback 1 2',
    'rollback -1',
    'status ../nodes',
    'logs --tail all',
    `ship ${'a'.repeat(20_000)}`,
  ])('refuses %#', (command) => {
    expect(() => parse(command)).toThrow(UsageError);
  });

  test.each(['ship a:1', 'rollback', 'restart'])('a key that only views has no %s', (command) => {
    expect(() => parse(command, ['view:shop'])).toThrow('no such command');
  });
});
