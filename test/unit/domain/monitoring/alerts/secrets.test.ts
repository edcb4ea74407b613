import { describe, expect, test } from '@jest/globals';
import { connectionError, ehloName } from '../../../../../domain/monitoring/alerts/protocols.ts';
import {
  checkSecret,
  type Destination,
  destinationIn,
} from '../../../../../domain/monitoring/alert-targets/target.ts';
import { resticSettings } from '../../../../../domain/spec/restic-settings.ts';
import { AlertedSwarm } from '../../../../support/alerted-swarm.ts';

const key = 'whsec_aHVudGVyMmh1bnRlcjI=';
const hook = (value: string): string => `URL=https://example.org/hook\nSIGNING_KEY=${value}`;
const mail = (url: string): string => `URL=${url}\nFROM=a@example.org\nTO=b@example.org`;

test.each([
  [`NAME="${key}" # note`, key],
  [`NAME=${key}\t# the "new" one`, key],
  [`\uFEFFexport NAME = '${key}'\r\n# note\r`, key],
  [`NAME=  ${key}`, key],
  [`NAME=${key}#x`, `${key}#x`],
  [`NAME="${key} # x" # note`, `${key} # x`],
])('alerts and backups both read %j as %j', (line, value) => {
  const alerts = `${line.replace('NAME', 'SIGNING_KEY')}\nhttps://example.org/hook # ours`;
  const backups = `${line.replace('NAME', 'RESTIC_PASSWORD')}\nRESTIC_REPOSITORY=/b`;
  expect(destinationIn(alerts)).toMatchObject({
    signingKey: value,
    url: 'https://example.org/hook',
  });
  expect(resticSettings(backups, 'data').readings[0]['RESTIC_PASSWORD']).toBe(value);
});

test.each([
  ['whsec_not-base64-!!!!!!!!', 'not valid base64'],
  [`"${key}`, 'is not closed'],
])('the signing key %s gets a warning', (value, text) => {
  expect(checkSecret(hook(value), { type: 'webhook', syntax: 'env-file' }).join()).toContain(text);
});

test('a comment in place of a signing key is not the key', () => {
  expect(() => destinationIn(hook(' # put the signing key here'))).toThrow('SIGNING_KEY');
});

test.each([
  'smtp://me:hunter2#x@host:587',
  'smtp://me:123#hunter2@host:587',
  'smtps://me@example.org:#hunter2@host',
  'smtp://me:x@y#hunter2@host',
  'smtp://me:123/hunter2@host',
  'smtp://me:123?hunter2@host',
  'smtp://me:hunter2%@host',
  '"smtp://me:123 #hunter2@host"',
  'https://me:123#hunter2@ntfy.sh/ops',
])('%s is refused with the remedy, and is not quoted', (url) => {
  expect(() => destinationIn(mail(url))).toThrow(/^(?!.*hunter2).*%23/);
});

test.each(['smtp://me%40example.org:a%23b@host', 'smtp://me:pw@host?from=a@example.org'])(
  '%s is accepted',
  (url) => {
    expect(new URL(destinationIn(mail(url)).url).hostname).toBe('host');
  },
);

describe('warnings', () => {
  let used: Destination | undefined;
  const swarmWith = (secret: string): AlertedSwarm =>
    new AlertedSwarm(secret, async (to) => ((used = to), {}));
  async function destinationOf(swarm: AlertedSwarm): Promise<Destination | undefined> {
    swarm.run('alert.test', { id: 'ops' });
    await swarm.pass(0.1);
    return used;
  }

  test.each([
    [key, undefined],
    [`"${key}" # note`, undefined],
    [key.slice(6), [expect.stringContaining('whsec_')]],
  ])('a new target with the key %s has no lasting problem', (value, warnings) => {
    const swarm = swarmWith(hook(value));
    expect(swarm.added).toEqual({ id: 'ops', type: 'webhook', warnings });
    expect(swarm.targetProblems).toEqual([]);
  });

  test.each([
    [`"${key}" # note`, `"${key}" # note`],
    [`${key} # note`, `${key} # note`],
    [`  ${key}`, ` ${key}`],
  ])('a target of 0.1 with the key %j keeps it, with a warning', async (value, signingKey) => {
    const swarm = swarmWith(hook(value));
    swarm.makeTargetOld();
    expect(await destinationOf(swarm)).toMatchObject({ signingKey });
    expect(swarm.targetProblems).toMatchObject([
      { kind: 'alert-warning', why: expect.stringMatching(/^(?!.*whsec).*SIGNING_KEY/) },
    ]);
    swarm.updateSecret(hook(`'${signingKey}'`));
    expect(await destinationOf(swarm)).toMatchObject({ signingKey });
    expect(swarm.targetProblems).toEqual([]);
  });

  test.each([`${key}\n# old\rnote`, `${key}\n# old\rTOKEN=unused`, `${key}\r# note`])(
    'a target of 0.1 reads the lone CR in %j',
    async (value) => {
      const swarm = swarmWith(hook(key));
      swarm.makeTargetOld();
      swarm.updateSecret(hook(value));
      expect(await destinationOf(swarm)).toMatchObject({ signingKey: key, token: '' });
    },
  );

  test('a target of 0.1 with a # in its password gets a warning', () => {
    const swarm = swarmWith(mail('smtp://host'));
    swarm.makeTargetOld();
    expect(swarm.updateSecret(mail('smtp://me:123#hunter2@host'))).toMatchObject({
      warnings: [expect.stringContaining('%23')],
    });
    expect(swarm.targetProblems).toMatchObject([
      { why: expect.stringMatching(/^(?!.*hunter2).*%23/) },
    ]);
  });

  test('a target of 0.1 accepts comments in a secret that 0.1 would have refused', async () => {
    const swarm = swarmWith(mail('smtp://host'));
    swarm.makeTargetOld();
    swarm.updateSecret(mail('smtp://relay # ask ops@example.org'));
    expect(await destinationOf(swarm)).toMatchObject({ url: 'smtp://relay' });
  });
});

test.each([
  ['node1.example.net', 'a@example.org', 'node1.example.net'],
  ['node1', 'a@example.org', 'example.org'],
  ['localhost.localdomain', 'a@example.org', 'example.org'],
  ['10.0.0.1', 'a@example.org', 'example.org'],
  ['node_1.lan', 'a@Bücher.example', 'xn--bcher-kva.example'],
  ['node1', 'root@localhost', 'node1.localdomain'],
  ['localhost', 'root@[127.0.0.1]', 'natswarm.localdomain'],
])('the host %s with the sender %s greets as %s', (hostname, from, name) => {
  expect(ehloName(hostname, from)).toBe(name);
});

test('a timeout suggests smtps:// only for mail', () => {
  expect(connectionError('ETIMEDOUT', undefined, 'mail')).toContain('smtps://');
  expect(connectionError('ETIMEDOUT', undefined, 'http')).not.toContain('smtps://');
});
