import type { Alert } from '../model/alerting.ts';
import type { Message } from './delivery.ts';

/** The text of a message, and its form for each service. Nothing in it is markup or a mention. */

export interface Envelope extends Message {
  /** Tells the swarms of one team apart. */
  readonly swarm: { readonly id: string; readonly name: string };
  readonly at: number;
}

const timeText = (at: number): string =>
  `${new Date(at).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

const verdictOf = ({ ending }: Alert): string => (ending ? 'Closed' : 'Resolved');

export function subjectOf({ status, alerts, swarm }: Envelope): string {
  const [first, ...others] = alerts;
  const more = others.length > 0 ? `, and ${others.length} more` : '';
  const what = first
    ? `${status === 'resolved' ? `${verdictOf(first)}: ` : ''}${first.title}${more}`
    : 'Test';
  return `[${swarm.name}] ${what}`;
}

/** Shortens the causes until the text has at most `lengthMax` by the service's measure, so that every alert keeps its command. */
export function bodyOf(
  { status, alerts, at }: Envelope,
  lengthMax: number,
  measure = (text: string): number => text.length,
): string {
  if (alerts.length === 0) return 'This is a test. Alerts of this swarm will arrive here.';
  const cut = (text: string, most: number): string =>
    text.length > most ? `${text.slice(0, most).replace(/\p{Cs}$/u, '')}…` : text;
  const paragraph = (alert: Alert, most: number): string => {
    const { title, text, next, since, ending } = alert;
    if (status !== 'resolved')
      return `${cut(title, most)}\nSince ${timeText(since)}. ${cut(text, most)}\nNext: ${cut(next, Math.max(most, 100))}`;
    const times = `From ${timeText(since)} until ${timeText(at)}.`;
    return `${verdictOf(alert)}: ${cut(title, most)}\n${ending ?? times}`;
  };
  for (let most = 1_200; ; most = Math.floor(most * 0.8)) {
    const text = alerts.map((alert) => paragraph(alert, most)).join('\n\n');
    if (measure(text) <= lengthMax || most === 0) return text;
  }
}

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

/** A block's text has at most 3,000 characters. `text` is for notifications, where `<…>` would be a mention or a link. */
export function slackBody(message: Envelope): object {
  const plain = (text: string) => ({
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
    blocks: [plain(`[${message.swarm.name}] ${bodyOf(message, 2_900)}`)],
  };
}

/** `content` has at most 2,000 characters. A code block shows its text as it is; flag 4 suppresses previews of links. */
export function discordBody(message: Envelope): object {
  const text = `[${message.swarm.name}] ${bodyOf(message, 1_900)}`.replaceAll('`', "'");
  return { content: `\`\`\`\n${text}\n\`\`\``, allowed_mentions: { parse: [] }, flags: 4 };
}

/** A message of more than 4,096 bytes would become an attachment. */
export function ntfyBody(message: Envelope, topic: string): object {
  const bytesOf = (text: string): number => new TextEncoder().encode(JSON.stringify(text)).length;
  const priority = message.status === 'firing' ? 4 : 3;
  return { topic, title: subjectOf(message), message: bodyOf(message, 3_000, bytesOf), priority };
}
