/** Delivers one alert to one destination: by SMTP (`mail`), or by HTTP (`post`) to a webhook, Slack, Discord, ntfy or a heartbeat URL. */
import { createHmac } from 'node:crypto';
import { hostname } from 'node:os';
import { createTransport } from 'nodemailer';
import MimeNode from 'nodemailer/lib/mime-node';
import type { Delivery } from '../../domain/monitoring/alerts/delivery.ts';
import {
  bodyOf,
  discordBody,
  type Envelope,
  ntfyBody,
  slackBody,
  subjectOf,
  webhookBody,
} from '../../domain/monitoring/alerts/formats.ts';
import {
  connectionError,
  ehloName,
  errorInBody,
} from '../../domain/monitoring/alerts/protocols.ts';
import {
  recipientId,
  type Refusal,
  refusalText,
} from '../../domain/monitoring/alert-targets/recipients.ts';
import type { Destination } from '../../domain/monitoring/alert-targets/target.ts';
import { compact } from '../../domain/common/compact.ts';
import { timeoutSignal } from '../../lib/clock.ts';

const limitMs = 10_000;
/** How much of a response body is read. It is more than any body that `errorInBody` recognizes. */
const bodyBytesMax = 64;

/** The fields of the errors of fetch and nodemailer. */
interface SendError {
  readonly name: string;
  readonly code?: string;
  /** The code of Node.js, which nodemailer replaces with its own. */
  readonly originalCode?: string;
  readonly cause?: { readonly code?: string };
  readonly responseCode?: number;
  readonly rejectedErrors?: readonly RecipientError[];
}

interface RecipientError {
  readonly recipient?: string | undefined;
  readonly responseCode?: number | undefined;
}

/** Sends an alert by mail or HTTP, and never rejects. Errors contain only codes, because messages and responses may quote the URL. */
export function sendAlert(to: Destination, message: Envelope): Promise<Delivery> {
  const sent = to.type === 'smtp' ? mail(to, message) : post(to, message);
  return sent.catch((error: unknown) => failedDelivery(to, error));
}

function failedDelivery(to: Destination, error: unknown): Delivery {
  const { name, code, originalCode, cause, responseCode, rejectedErrors } = error as SendError;
  if (name === 'TimeoutError') return { error: `no response within ${limitMs / 1_000} s` };
  const refused = refusalsIn(to, rejectedErrors);
  if (refused.length > 0) return { error: refusalText(refused), refused };
  // The error's wording depends on the kind of server: SMTP with a login (`mail`), SMTP without one (`relay`), or HTTP.
  const smtpKind = hasLogin(new URL(to.url)) ? 'mail' : 'relay';
  const server = to.type === 'smtp' ? smtpKind : 'http';
  return { error: connectionError(cause?.code ?? originalCode ?? code, responseCode, server) };
}

/** Returns the signature headers of the Standard Webhooks specification. */
function signature(key: string, { id, at }: Envelope, body: string): Record<string, string> {
  const seconds = `${Math.floor(at / 1_000)}`;
  const bytes = key.startsWith('whsec_') ? Buffer.from(key.slice(6), 'base64') : key;
  const digest = createHmac('sha256', bytes).update(`${id}.${seconds}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': `v1,${digest}` };
}

/** Returns the request body for the destination's type. It also modifies `url` where that service needs another address. */
function contentFor({ type }: Destination, message: Envelope, url: URL): object {
  if (type === 'slack') return slackBody(message);
  if (type === 'webhook') return webhookBody(message);
  if (type === 'discord') {
    // otherwise Discord reports success for a message that it has not saved
    url.searchParams.set('wait', 'true');
    return discordBody(message);
  }
  // ntfy expects the topic, which is the URL's last path segment, in the JSON body instead of the URL.
  const { pathname } = url;
  url.pathname = pathname.replace(/(?<![^/])[^/]*$/, '');
  return ntfyBody(message, pathname.slice(url.pathname.length));
}

const hasLogin = ({ username, password }: URL): boolean => username !== '' || password !== '';

function loginOf(url: URL): { readonly user: string; readonly pass: string } | undefined {
  return hasLogin(url)
    ? { user: decodeURIComponent(url.username), pass: decodeURIComponent(url.password) }
    : undefined;
}

/** Returns the start of a response's body. It never rejects, because the status has already confirmed the delivery. */
async function readBodyStart({ body }: Response): Promise<string> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of body ?? []) {
      bytes = Buffer.concat([bytes, chunk as Uint8Array]);
      if (bytes.length > bodyBytesMax) break;
    }
  } catch {
    // Use the bytes that have arrived so far.
  }
  return bytes.toString();
}

/** Returns the Authorization header: the destination's token, or else the login in its URL. */
function authorizationFor({ token }: Destination, url: URL): string | undefined {
  const login = loginOf(url);
  if (token) return `Bearer ${token}`;
  return login && `Basic ${Buffer.from(`${login.user}:${login.pass}`).toString('base64')}`;
}

/** Sends an alert as a POST request with a JSON body. A heartbeat is a GET request without a body. */
async function post(to: Destination, message: Envelope): Promise<Delivery> {
  const url = new URL(to.url);
  const authorization = authorizationFor(to, url);
  // fetch rejects a URL with credentials, so they are sent in the header.
  Object.assign(url, { username: '', password: '' });
  const body = to.type === 'heartbeat' ? undefined : JSON.stringify(contentFor(to, message, url));
  const headers: Record<string, string> = { 'user-agent': 'natswarm' };
  if (authorization) headers['authorization'] = authorization;
  if (body) {
    headers['content-type'] = 'application/json';
    if (to.type === 'webhook') Object.assign(headers, signature(to.signingKey, message, body));
  }
  const response = await fetch(url, {
    ...(body && { method: 'POST', body }),
    headers,
    redirect: 'manual',
    signal: timeoutSignal(limitMs),
  });
  if (response.ok) return compact({ error: errorInBody(await readBodyStart(response)) });
  await response.body?.cancel();
  const retryAfter = response.headers.get('retry-after') ?? '';
  // Retry-After is either a number of seconds or a date.
  const retryAfterMs = Number(retryAfter) * 1_000 || Date.parse(retryAfter) - Date.now() || 0;
  return { error: `it has responded with HTTP status ${response.status}`, retryAfterMs };
}

/** Returns the recipients that the mail server refused. nodemailer reports addresses as sent, with lower-case or Punycode domains. */
function refusalsIn(
  { to }: Destination,
  errors: readonly RecipientError[] = [],
): readonly Refusal[] {
  return to.flatMap((address, i) => {
    const [sent] = new MimeNode().setEnvelope({ to: address }).getEnvelope().to;
    const error = errors.find(({ recipient }) => recipient === sent);
    return error
      ? { id: recipientId(address), position: i + 1, code: error.responseCode ?? 0 }
      : [];
  });
}

/** Sends an alert by SMTP. A password is only sent over TLS, and only to a server with a valid certificate. */
async function mail(destination: Destination, message: Envelope): Promise<Delivery> {
  const { from, to } = destination;
  const recipients = to.filter((one) => message.recipients?.includes(recipientId(one)) ?? true);
  // A retry is only for the recipients that the server deferred. They may have been removed from the destination since.
  if (recipients.length === 0) return {};
  const url = new URL(destination.url);
  const secure = url.protocol === 'smtps:';
  const auth = loginOf(url);
  const skipsVerification = !auth && url.searchParams.get('tls') === 'unverified';
  const transport = createTransport({
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(url.port) || (secure ? 465 : 587),
    secure,
    name: ehloName(hostname(), from),
    ...(skipsVerification && { tls: { rejectUnauthorized: false } }),
    ...(auth && { auth, requireTLS: true }),
    connectionTimeout: limitMs,
    greetingTimeout: limitMs,
    socketTimeout: limitMs,
    dnsTimeout: limitMs,
  });
  const headers = { 'Auto-Submitted': 'auto-generated' };
  const { rejectedErrors } = await transport.sendMail({
    from,
    to: [...to],
    envelope: { from, to: recipients },
    subject: subjectOf(message),
    text: bodyOf(message, 20_000),
    headers,
  });
  const refused = refusalsIn(destination, rejectedErrors);
  if (refused.length === 0) return {};
  return message.status === 'test' ? { error: refusalText(refused) } : { refused };
}
