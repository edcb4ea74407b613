/**
 * Parses and formats the URL fragment that identifies the view: `#service/ID?by=network&at=2026-03-12T03:04:00Z`. Display settings are in
 * the query, before the `#`.
 */

import type { By } from './map/layout.ts';
import { timestampIn } from '../../domain/common/timestamp.ts';

export type View =
  { readonly kind: 'overview' } | { readonly kind: (typeof kinds)[number]; readonly id: string };

export interface Address {
  readonly view: View;
  /** What the map's rows are: nodes, services or networks. */
  readonly by: By;
  /** The shown time, ms; absent: now. */
  readonly at?: number;
}

const kinds = ['service', 'node', 'network', 'logs', 'file', 'stack', 'volume'] as const;
const overview: View = { kind: 'overview' };

export function parseAddress(hash: string): Address {
  const [path = '', query = ''] = hash.replace(/^#/, '').split('?', 2);
  const [kind = '', id = ''] = path.split('/', 2);
  const found = kinds.find((each) => each === kind);
  const parameters = new URLSearchParams(query);
  const by = parameters.get('by');
  const at = timestampIn(parameters.get('at') ?? '');
  return {
    view: found && id !== '' ? { kind: found, id: decoded(id) } : overview,
    by: by === 'service' || by === 'network' ? by : 'node',
    ...(at !== undefined && { at }),
  };
}

/** Decodes a URL component. One with an invalid escape sequence is returned as it is. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

export function formatAddress({ view, by, at }: Address): string {
  const path = view.kind === 'overview' ? '' : `${view.kind}/${encodeURIComponent(view.id)}`;
  const query = [
    ...(by === 'node' ? [] : [`by=${by}`]),
    ...(at === undefined ? [] : [`at=${new Date(at).toISOString().replace(/\.\d+Z$/, 'Z')}`]),
  ].join('&');
  return `#${path}${query === '' ? '' : `?${query}`}`;
}

/** Returns the token in `#token=…`, the form in which `natswarm dashboard` opens the page. The caller removes it from the URL at once. */
export const tokenIn = (hash: string): string | undefined =>
  /^#(?:.*[&?])?token=([\w.~-]+)/.exec(hash)?.[1];
