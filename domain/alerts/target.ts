import { dataText } from '../model/dependency.ts';
import { alertingOf, type AlertTarget, type TargetType } from '../model/alerting.ts';
import { daemonFault } from '../errors.ts';
import { invalid } from '../spec/faults.ts';
import type { View } from '../store/view.ts';

/** Reads the secret of a target: a URL, or `NAME=VALUE` lines. Errors never quote its text. */

export interface Destination {
  readonly type: TargetType;
  readonly url: string;
  /** '' where absent. */
  readonly signingKey: string;
  readonly token: string;
  readonly from: string;
  readonly to: readonly string[];
}

const isAddress = (text: string): boolean => /^[^\s@<>,;"]+@[^\s@<>,;"]+$/.test(text);

function variablesIn(text: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  for (const [i, line] of text
    .split(/\r?\n/)
    .map((one) => one.trim())
    .entries()) {
    if (line === '' || line.startsWith('#')) continue;
    const [, name = 'URL', value = line] = /^(?:export )?(\w+) ?= ?(.*)$/.exec(line) ?? [];
    if (!/^(?:URL|SIGNING_KEY|TOKEN|FROM|TO)$/.test(name) || variables.has(name))
      throw invalid(
        `line ${i + 1} of the secret must set one of URL, SIGNING_KEY, TOKEN, FROM and TO, each once`,
      );
    variables.set(name, value.replace(/^(["'])(.*)\1$/, '$2'));
  }
  return variables;
}

function typeOf({ protocol, hostname }: URL): TargetType {
  if (protocol.startsWith('smtp')) return 'smtp';
  if (/^hooks\.slack(?:-gov)?\.com$/.test(hostname)) return 'slack';
  if (/(?:^|\.)discord(?:app)?\.com$/.test(hostname)) return 'discord';
  return hostname.startsWith('ntfy.') ? 'ntfy' : 'webhook';
}

/** @param given by default, the URL decides */
export function destinationIn(text: string, given?: TargetType): Destination {
  const variables = variablesIn(text);
  const get = (name: string): string => variables.get(name) ?? '';
  if (!URL.canParse(get('URL')) || /\s/.test(get('URL')))
    throw invalid('the secret must be a URL, or have a line URL=…');
  const url = new URL(get('URL'));
  const type = given ?? typeOf(url);
  const protocol = type === 'smtp' ? 'smtp' : 'http';
  if (![`${protocol}:`, `${protocol}s:`].includes(url.protocol) || url.hostname === '')
    throw invalid(
      `the URL of a target of the type ${type} must begin with ${protocol}:// or ${protocol}s://`,
    );
  const [from, to] = [get('FROM'), get('TO').split(/\s*,\s*/)];
  if (type === 'smtp' && ![from, ...to].every(isAddress))
    throw invalid('the secret of an SMTP target must set FROM and TO to plain email addresses');
  if (type === 'webhook' && get('SIGNING_KEY').length < 16)
    throw invalid(
      'the secret of a webhook needs a line SIGNING_KEY=… with at least 16 characters. For another service, specify its type (--type)',
    );
  if (type === 'ntfy' && !/\/[\w-]{1,64}$/.test(url.pathname))
    throw invalid('the URL of an ntfy target must end with its topic');
  if (!/^[!-~]*$/.test(get('TOKEN'))) throw invalid('TOKEN must be one word');
  return { type, url: url.href, signingKey: get('SIGNING_KEY'), token: get('TOKEN'), from, to };
}

export function destinationOf(view: View, secret: string, type?: TargetType): Destination {
  const [found] = view.where('secret', 'name', secret.toLowerCase());
  if (found === undefined) throw daemonFault('NotFound', `secret ${secret} not found`);
  return destinationIn(dataText(found.spec.Data), type);
}

/** The targets that read this secret. */
export const targetsUsing = (view: View, secret: string): readonly AlertTarget[] =>
  alertingOf(view)?.targets.filter((one) => one.secret.toLowerCase() === secret.toLowerCase()) ??
  [];
