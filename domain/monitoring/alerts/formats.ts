import type { Alert } from '../../model/alerting.ts';
import type { Message } from './delivery.ts';

/** Formats an alert message as text, and as the request body for each kind of receiver. No text is treated as markup or a mention. */

export interface Envelope extends Message {
  /** Identifies the sender, for teams that run several swarms. */
  readonly swarm: { readonly id: string; readonly name: string };
  readonly at: number;
}

const timeText = (at: number): string =>
  `${new Date(at).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

/** An alert has an `ending` if it was closed without a recovery, for example because its service was removed. */
const verdictOf = ({ ending }: Alert): string => (ending ? 'Closed' : 'Resolved');

/** Returns the message's subject line: the swarm's name, the first alert's title, and the number of further alerts. */
export function subjectOf({ status, alerts, swarm }: Envelope): string {
  const [first, ...others] = alerts;
  const more = others.length > 0 ? `, and ${others.length} more` : '';
  const what = first
    ? `${status === 'resolved' ? `${verdictOf(first)}: ` : ''}${first.title}${more}`
    : 'Test';
  return `[${swarm.name}] ${what}`;
}

/** Returns the message's text, at most `lengthMax` long by `measure`. It shortens the causes, so that every alert keeps its remedy. */
export function bodyOf(
  { status, alerts, at }: Envelope,
  lengthMax: number,
  measure = (text: string): number => text.length,
): string {
  if (alerts.length === 0) return 'This is a test. Alerts of this swarm will arrive here.';
  // A cut may split a surrogate pair, whose first half (`\p{Cs}`) is then dropped.
  const cut = (text: string, partLengthMax: number): string =>
    text.length > partLengthMax ? `${text.slice(0, partLengthMax).replace(/\p{Cs}$/u, '')}…` : text;
  const paragraph = (alert: Alert, partLengthMax: number): string => {
    const { title, text, next, since, ending } = alert;
    if (status !== 'resolved')
      return `${cut(title, partLengthMax)}\nSince ${timeText(since)}. ${cut(text, partLengthMax)}\nNext: ${cut(next, Math.max(partLengthMax, 100))}`;
    const times = `From ${timeText(since)} until ${timeText(at)}.`;
    return `${verdictOf(alert)}: ${cut(title, partLengthMax)}\n${ending ?? times}`;
  };
  // Shorten the limit for each part by a fifth until the whole text fits.
  for (let partLengthMax = 1_200; ; partLengthMax = Math.floor(partLengthMax * 0.8)) {
    const text = alerts.map((alert) => paragraph(alert, partLengthMax)).join('\n\n');
    if (measure(text) <= lengthMax || partLengthMax === 0) return text;
  }
}

/** Returns the JSON request body for a generic webhook. */
export const webhookBody = ({ id, status, swarm, at, alerts }: Envelope): object => ({
  id,
  status,
  time: new Date(at).toISOString(),
  swarm,
  alerts: alerts.map((alert) => ({
    id: alert.id,
    kind: alert.kind,
    severity: alert.severity ?? 'warning',
    title: alert.title,
    text: alert.text,
    next: alert.next,
    since: new Date(alert.since).toISOString(),
    ...(alert.ending && { closed: alert.ending }),
  })),
});

/**
 * Returns the request body for Slack, which limits a block's text to 3,000 characters.
 * `text` is shown in notifications, and is escaped because `<…>` would be a mention or a link there.
 */
export function slackBody(message: Envelope): object {
  const plainTextBlock = (text: string) => ({
    type: 'section',
    text: { type: 'plain_text', text, emoji: false },
  });
  const escaped = subjectOf(message)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;');
  return {
    text: escaped,
    mrkdwn: false,
    blocks: [plainTextBlock(`[${message.swarm.name}] ${bodyOf(message, 2_900)}`)],
  };
}

/**
 * Returns the request body for Discord, which limits `content` to 2,000 characters.
 * A code block shows its text verbatim, and flag 4 suppresses link previews.
 */
export function discordBody(message: Envelope): object {
  const text = `[${message.swarm.name}] ${bodyOf(message, 1_900)}`.replaceAll('`', "'");
  return { content: `\`\`\`\n${text}\n\`\`\``, allowed_mentions: { parse: [] }, flags: 4 };
}

/** Returns the request body for ntfy, which would turn a message of more than 4,096 bytes into an attachment. */
export function ntfyBody(message: Envelope, topic: string): object {
  const bytesOf = (text: string): number => new TextEncoder().encode(JSON.stringify(text)).length;
  const priority = message.status === 'firing' ? 4 : 3;
  return { topic, title: subjectOf(message), message: bodyOf(message, 3_000, bytesOf), priority };
}
