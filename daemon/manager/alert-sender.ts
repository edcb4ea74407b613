import { createHmac } from 'node:crypto';
import { createTransport } from 'nodemailer';
import type { Delivery } from '../../domain/alerts/delivery.ts';
import {
  bodyOf,
  discordBody,
  type Envelope,
  ntfyBody,
  slackBody,
  subjectOf,
  webhookBody,
} from '../../domain/alerts/formats.ts';
import type { Destination } from '../../domain/alerts/target.ts';
import { timeoutSignal } from '../../lib/clock.ts';

const limitMs = 10_000;

/** Never rejects. An error has only codes, because messages and responses may quote the URL. */
export function sendAlert(to: Destination, message: Envelope): Promise<Delivery> {
  return (to.type === 'smtp' ? mail(to, message) : post(to, message)).catch((error: unknown) => {
    const { name, code, responseCode, cause } = error as {
      name: string;
      code?: unknown;
      responseCode?: number;
      cause?: { code?: string };
    };
    if (name === 'TimeoutError') return { error: `no response within ${limitMs / 1_000} s` };
    const codes = [cause?.code ?? code, responseCode].filter(Boolean).join(' ');
    return { error: `the connection or the login has failed${codes && ` (${codes})`}` };
  });
}

/** The headers of the Standard Webhooks specification. */
function signature(key: string, { id, at }: Envelope, body: string): Record<string, string> {
  const seconds = `${Math.floor(at / 1_000)}`;
  const bytes = key.startsWith('whsec_') ? Buffer.from(key.slice(6), 'base64') : key;
  const digest = createHmac('sha256', bytes).update(`${id}.${seconds}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': `v1,${digest}` };
}

/** @param url becomes the address of the request */
function contentFor({ type }: Destination, message: Envelope, url: URL): object {
  if (type === 'slack') return slackBody(message);
  if (type === 'webhook') return webhookBody(message);
  if (type === 'discord') {
    // otherwise Discord reports success for a message that it has not saved
    url.searchParams.set('wait', 'true');
    return discordBody(message);
  }
  const { pathname } = url;
  url.pathname = pathname.replace(/[^/]*$/, '');
  return ntfyBody(message, pathname.slice(url.pathname.length));
}

function loginOf({
  username,
  password,
}: URL): { readonly user: string; readonly pass: string } | undefined {
  return username || password
    ? { user: decodeURIComponent(username), pass: decodeURIComponent(password) }
    : undefined;
}

async function post(to: Destination, message: Envelope): Promise<Delivery> {
  const url = new URL(to.url);
  const login = loginOf(url);
  const basic = login && `Basic ${Buffer.from(`${login.user}:${login.pass}`).toString('base64')}`;
  const authorization = to.token ? `Bearer ${to.token}` : basic;
  Object.assign(url, { username: '', password: '' });
  const body = to.type === 'heartbeat' ? undefined : JSON.stringify(contentFor(to, message, url));
  const headers = {
    'user-agent': 'natswarm',
    ...(authorization && { authorization }),
    ...(body && { 'content-type': 'application/json' }),
    ...(body && to.type === 'webhook' && signature(to.signingKey, message, body)),
  };
  const response = await fetch(url, {
    ...(body && { method: 'POST', body }),
    headers,
    redirect: 'manual',
    signal: timeoutSignal(limitMs),
  });
  await response.body?.cancel();
  if (response.ok) return {};
  const after = response.headers.get('retry-after') ?? '';
  const retryAfterMs = Number(after) * 1_000 || Date.parse(after) - Date.now() || 0;
  return { error: `it has responded with HTTP status ${response.status}`, retryAfterMs };
}

/** A password is only sent over TLS. */
async function mail({ url: text, from, to }: Destination, message: Envelope): Promise<Delivery> {
  const url = new URL(text);
  const [secure, auth] = [url.protocol === 'smtps:', loginOf(url)];
  const transport = createTransport({
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(url.port) || (secure ? 465 : 587),
    secure,
    ...(auth && { auth, requireTLS: true }),
    connectionTimeout: limitMs,
    greetingTimeout: limitMs,
    socketTimeout: limitMs,
    dnsTimeout: limitMs,
  });
  const headers = { 'Auto-Submitted': 'auto-generated' };
  const { rejected } = await transport.sendMail({
    from,
    to: [...to],
    subject: subjectOf(message),
    text: bodyOf(message, 20_000),
    headers,
  });
  // a retry would repeat the message for the other recipients
  return rejected.length > 0 && message.status === 'test'
    ? { error: `the server has rejected ${rejected.length} of the recipients` }
    : {};
}
