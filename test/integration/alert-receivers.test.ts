// The sender of alerts against a real SMTP server and the Standard Webhooks library, on loopback.

import { execFileSync } from 'node:child_process';
import { createHmac, randomBytes } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Server, Socket } from 'node:net';
import { hostname } from 'node:os';
import { text } from 'node:stream/consumers';
import { afterEach, describe, expect, test } from '@jest/globals';
import { SMTPServer, type SMTPServerOptions } from 'smtp-server';
import { Webhook } from 'standardwebhooks';
import { sendAlert } from '../../daemon/manager/alert-sender.ts';
import type { Delivery } from '../../domain/monitoring/alerts/delivery.ts';
import { ehloName } from '../../domain/monitoring/alerts/protocols.ts';
import { destinationIn } from '../../domain/monitoring/alert-targets/target.ts';
import type { TargetType } from '../../domain/model/alerting.ts';
import { AlertedSwarm } from '../support/alerted-swarm.ts';

/** A key and its self-signed certificate. */
const pem = execFileSync(
  'openssl',
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=relay -addext subjectAltName=IP:127.0.0.1 -keyout -'.split(
    ' ',
  ),
  { stdio: 'pipe' },
);
const selfSigned = { key: pem, cert: pem };

const servers: Server[] = [];
const sockets: Socket[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
  for (const socket of sockets.splice(0)) socket.destroy();
});

async function listen(server: Server): Promise<string> {
  servers.push(server.on('connection', (socket) => sockets.push(socket)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function sendTest(secret: string, type?: TargetType): Promise<Delivery> {
  const swarm = { id: 's', name: 'shöp' };
  const message = { id: 'test-1', status: 'test', alerts: [], swarm, at: Date.now() } as const;
  return sendAlert(destinationIn(secret, type), message);
}

describe('mail', () => {
  interface Relay {
    readonly address: string;
    /** The local parts of the recipients of each accepted mail. */
    readonly mails: string[];
    readonly sessions: { readonly ehlo: string; readonly isSecure: boolean }[];
  }

  /** @param replies by local part, the codes of the first replies to RCPT TO */
  async function startRelay(
    replies: Record<string, number[]> = {},
    options: SMTPServerOptions = { disabledCommands: ['STARTTLS'] },
  ): Promise<Relay> {
    const seen: Omit<Relay, 'address'> = { mails: [], sessions: [] };
    const localPart = ({ address }: { address: string }): string => address.replace(/@.*/, '');
    const { server } = new SMTPServer({
      authOptional: true,
      disableReverseLookup: true,
      onRcptTo(recipient, _, done) {
        const responseCode = replies[localPart(recipient)]?.shift();
        done(responseCode ? Object.assign(new Error('no'), { responseCode }) : undefined);
      },
      onData(stream, { envelope, hostNameAppearsAs, secure }, done) {
        seen.mails.push(envelope.rcptTo.map(localPart).join());
        seen.sessions.push({ ehlo: hostNameAppearsAs, isSecure: secure });
        stream.on('end', done).resume();
      },
      ...options,
    }).on('error', () => undefined);
    return { ...seen, address: await listen(server) };
  }

  const everyone = 'ann@example.org, Bob@Bücher.Example, cy@example.org';
  const secretFor = (url: string, to = everyone): string =>
    `URL=${url}\nFROM=swarm@example.org\nTO=${to}`;

  async function alerted({ address }: Relay): Promise<AlertedSwarm> {
    const swarm = new AlertedSwarm(secretFor(`smtp://${address}`), sendAlert);
    swarm.failJob('report');
    await swarm.pass(2, () => swarm.log.length > 0);
    return swarm;
  }

  test.each<[Record<string, number[]>, string[], string | undefined]>([
    [{ Bob: [451], cy: [450, 452] }, ['ann', 'Bob', 'cy'], undefined],
    [{ ann: [451], Bob: [451], cy: [451] }, ['ann,Bob,cy'], undefined],
    [{ ann: [550], Bob: [451] }, ['cy', 'Bob'], 'recipient 1 (550)'],
    [{ ann: [550, 550], Bob: [451], cy: [451] }, ['Bob,cy'], 'recipient 1 (550)'],
    [{ Bob: [451, 550] }, ['ann,cy'], 'recipient 2 (550)'],
  ])(
    'with the replies %j and a leader change, the mails go to %j',
    async (replies, mails, lost) => {
      const relay = await startRelay(replies);
      const swarm = await alerted(relay);
      swarm.changeLeader();
      await swarm.pass(10);
      expect(relay.mails).toEqual(mails);
      expect(swarm.targetProblems).toMatchObject(
        lost ? [{ why: expect.stringContaining(lost) }] : [],
      );
      expect(JSON.stringify([swarm.log, swarm.target])).not.toContain('@');
    },
  );

  test('a retry follows a recipient to its new place in TO, and skips a removed one', async () => {
    const relay = await startRelay({ Bob: [451], cy: [451] });
    const swarm = await alerted(relay);
    swarm.updateSecret(secretFor(`smtp://${relay.address}`, 'cy@example.org,ann@example.org'));
    await swarm.pass(10);
    expect(relay.mails).toEqual(['ann', 'cy']);
  });

  test('a test fails if one recipient is deferred, and EHLO has a domain name', async () => {
    const { address, sessions } = await startRelay({ Bob: [451] });
    const { error } = await sendTest(secretFor(`smtp://${address}`));
    expect(error).toContain('recipient 2 (451)');
    expect(sessions[0]?.ehlo).toBe(ehloName(hostname(), 'swarm@example.org').toLowerCase());
  });

  test('a self-signed certificate is named with remedies, and one of them delivers over TLS', async () => {
    const { address, sessions } = await startRelay({}, selfSigned);
    const { error } = await sendTest(secretFor(`smtp://${address}`));
    expect(error).toMatch(/self-signed.*NODE_EXTRA_CA_CERTS.*\?tls=unverified/);
    expect(await sendTest(secretFor(`smtp://${address}?tls=unverified`))).toEqual({});
    expect(sessions).toMatchObject([{ isSecure: true }]);
  });

  test('a password is never sent to an unverified server', async () => {
    const { address } = await startRelay({}, selfSigned);
    const { error } = await sendTest(secretFor(`smtp://me:hunter2@${address}?tls=unverified`));
    expect(error).toMatch(/^(?!.*unverified).*self-signed/);
  });

  test('smtps:// on a port without TLS is named as the cause', async () => {
    const { address } = await startRelay();
    expect((await sendTest(secretFor(`smtps://${address}`))).error).toContain('does not use TLS');
  });
});

describe('webhooks', () => {
  const base64 = randomBytes(32).toString('base64');

  async function requestWith(key: string): Promise<[string, Record<string, string>]> {
    let seen: [string, Record<string, string>] = ['', {}];
    const server = createServer((request, response) => {
      void text(request).then((body) => {
        seen = [body, request.headers as Record<string, string>];
        response.end();
      });
    });
    expect(await sendTest(`URL=http://${await listen(server)}\nSIGNING_KEY=${key}`)).toEqual({});
    return seen;
  }

  test.each([`whsec_${base64}`, `"whsec_${base64}" # note`])(
    'the library verifies a request with a whsec_ key (%#)',
    async (key) => {
      const request = await requestWith(key);
      expect(new Webhook(`whsec_${base64}`).verify(...request)).toMatchObject({ status: 'test' });
    },
  );

  test('a key without whsec_ is plain text, which the library verifies as the manual says', async () => {
    const [body, headers] = await requestWith(base64);
    const signed = `${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`;
    const digest = createHmac('sha256', base64).update(signed).digest('base64');
    expect(headers['webhook-signature']).toBe(`v1,${digest}`);
    expect(() => new Webhook(base64).verify(body, headers)).toThrow('signature');
    expect(new Webhook(`whsec_${btoa(base64)}`).verify(body, headers)).toHaveProperty('id');
  });
});

describe('heartbeats', () => {
  const ping = async (listener: RequestListener): Promise<Delivery> =>
    sendTest(`http://${await listen(createServer(listener))}/check`, 'heartbeat');

  test.each([
    [200, 'OK', undefined],
    [201, 'Created', undefined],
    [204, '', undefined],
    [200, 'OK (cached)', undefined],
    [200, 'OK (not found)', 'not found'],
    [200, 'OK (rate limited)\n', 'rate limited'],
    // a self-hosted Healthchecks
    [404, 'not found', '404'],
    [409, 'ambiguous slug', '409'],
  ])('the response %i %j has the error %s', async (status, body, error) => {
    const result = await ping((_, response) => response.writeHead(status).end(body));
    expect(result.error).toEqual(error && expect.stringContaining(error));
  });

  test('a body that is endless or cut off does not fail a ping', async () => {
    expect(await ping((_, response) => response.write('x'.repeat(100)))).toEqual({});
    expect(await ping((_, response) => response.write('O', () => response.socket?.end()))).toEqual(
      {},
    );
  });

  test('a self-signed certificate is named with a remedy', async () => {
    const address = await listen(createTlsServer(selfSigned));
    const { error } = await sendTest(`https://${address}`, 'heartbeat');
    expect(error).toMatch(/^(?!.*unverified).*self-signed.*NODE_EXTRA_CA_CERTS/);
  });
});
