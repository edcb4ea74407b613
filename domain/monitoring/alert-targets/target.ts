import { checkedText } from '../../common/decoded-text.ts';
import { dataText } from '../../model/dependency.ts';
import { alertingOf, type AlertTarget, type TargetType } from '../../model/alerting.ts';
import { daemonFault } from '../../common/errors.ts';
import { type EnvLine, envLines, envValue, unquoted } from '../../spec/env-file.ts';
import { invalid } from '../../spec/faults.ts';
import type { View } from '../../store/view.ts';

/**
 * Parses the secret that configures an alert target (a webhook, chat or mail recipient): a URL, or `NAME=VALUE` lines.
 * Errors never quote the secret's text.
 *
 * There are two syntaxes. A target with a `syntax` field uses the env-file syntax. A target that natswarm 0.1 added has no such field, and
 * keeps the "legacy" syntax, in which comments and extra spaces are part of a value. `destinationIn` parses only the env-file syntax,
 * `destinationFor` picks the syntax for an existing target, and `destinationFrom` validates the variables of either syntax.
 */

/** Where and how a target's alerts are sent. `from` and `to` are mail addresses. */
export interface Destination {
  readonly type: TargetType;
  readonly url: string;
  /** An absent variable is '', here and in `token` and `from`. */
  readonly signingKey: string;
  readonly token: string;
  readonly from: string;
  readonly to: readonly string[];
}

const isAddress = (text: string): boolean => /^[^\s@<>,;"]+@[^\s@<>,;"]+$/.test(text);

type Variables = ReadonlyMap<string, string>;
/** The fields of a target that decide how its secret is parsed. */
type ParseSettings = Pick<AlertTarget, 'type' | 'syntax'>;

/** Parses a value as natswarm 0.1 did: comments and extra spaces are part of it. */
const literalValue = (raw: string): string => unquoted(raw.replace(/^ /, ''));

function variablesIn(lines: readonly EnvLine[], read: (raw: string) => string): Variables {
  const variables = new Map<string, string>();
  for (const { number, name = 'URL', raw } of lines) {
    if (!/^(?:URL|SIGNING_KEY|TOKEN|FROM|TO)$/.test(name) || variables.has(name))
      throw invalid(
        `line ${number} of the secret must set one of URL, SIGNING_KEY, TOKEN, FROM and TO, each once`,
      );
    variables.set(name, read(raw));
  }
  return variables;
}

/**
 * Reports whether an unencoded `#`, `/` or `?` cuts the URL's login short. These characters end the host, so the part of the login
 * before them would become the host. An HTTP path or query may legitimately contain `@`.
 */
const hasTruncatedLogin = (url: string): boolean =>
  /^smtps?:\/\/[^#/?]*[#/?].*@/i.test(url) || /^https?:\/\/[^#/?]*#.*@/i.test(url);
const encodeLoginAdvice =
  'the login in the URL has special characters. Percent-encode them: # is %23, / is %2F, ? is %3F, % is %25';

function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

function typeOf({ protocol, hostname }: URL): TargetType {
  if (protocol.startsWith('smtp')) return 'smtp';
  if (/^hooks\.slack(?:-gov)?\.com$/.test(hostname)) return 'slack';
  if (/(?:^|\.)discord(?:app)?\.com$/.test(hostname)) return 'discord';
  return hostname.startsWith('ntfy.') ? 'ntfy' : 'webhook';
}

function destinationFrom(variables: Variables, given?: TargetType): Destination {
  const get = (name: string): string => variables.get(name) ?? '';
  if (!URL.canParse(get('URL')) || /\s/.test(get('URL')))
    throw invalid('the secret must be a URL, or have a line URL=…');
  const url = new URL(get('URL'));
  if (!isDecodable(`${url.username}:${url.password}`)) throw invalid(encodeLoginAdvice);
  const type = given ?? typeOf(url);
  const protocol = type === 'smtp' ? 'smtp' : 'http';
  if (![`${protocol}:`, `${protocol}s:`].includes(url.protocol) || url.hostname === '')
    throw invalid(
      `the URL of a target of the type ${type} must begin with ${protocol}:// or ${protocol}s://`,
    );
  const [from, to] = [get('FROM'), get('TO').split(/(?:(?<!\s)\s+)?,\s*/)];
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

/**
 * Parses and validates the text of a secret, in the env-file syntax.
 * @param given The target's type. By default, it is inferred from the URL.
 */
export function destinationIn(text: string, given?: TargetType): Destination {
  const variables = variablesIn(envLines(checkedText(text, 'the secret')), envValue);
  const url = variables.get('URL') ?? '';
  // In `smtp://host?name=a@b`, the `@` belongs to a query parameter, and is not the end of a login.
  const hasAddressInQuery = URL.canParse(url) && /^\?\w+=.*@/.test(new URL(url).search);
  if (hasTruncatedLogin(url) && !hasAddressInQuery) throw invalid(encodeLoginAdvice);
  return destinationFrom(variables, given);
}

/**
 * Returns the variables as natswarm 0.1 parsed them, because the receiver may depend on those values.
 * Returns undefined if a later version added the target, or if 0.1 could not use this text.
 */
function legacyVariables(text: string, { type, syntax }: ParseSettings): Variables | undefined {
  if (syntax !== undefined) return undefined;
  try {
    // for 0.1, a lone CR did not end a comment
    const variables = variablesIn(envLines(text, /\n/), literalValue);
    destinationFrom(variables, type);
    // Version 0.1 could not parse an assignment that contains a CR.
    if ([...variables.values()].some((value) => value.includes('\r'))) return undefined;
    return variables;
  } catch {
    return undefined;
  }
}

/** Parses the secret of an existing target, in the syntax of the version that added the target. */
export function destinationFor(text: string, target: ParseSettings): Destination {
  const legacy = legacyVariables(text, target);
  return legacy ? destinationFrom(legacy, target.type) : destinationIn(text, target.type);
}

/** Returns the decoded content of the secret with this name. Throws if there is no such secret. */
export function secretText(view: View, secret: string): string {
  const [found] = view.where('secret', 'name', secret.toLowerCase());
  if (found === undefined) throw daemonFault('NotFound', `secret ${secret} not found`);
  return dataText(found.spec.Data);
}

/** Returns a warning for each variable whose value differs between the syntax of 0.1 and the env-file syntax. */
const commentWarnings = (text: string): readonly string[] =>
  envLines(text)
    .filter(({ raw }) => envValue(raw) !== literalValue(raw))
    .map(
      ({ name = 'URL' }) =>
        `a comment or extra space is read as a part of ${name}, because natswarm 0.1 added this target. Delete it from the secret, or quote the whole value to keep it`,
    );

const loginWarnings = (url = ''): readonly string[] =>
  hasTruncatedLogin(url) ? [encodeLoginAdvice] : [];

/** Returns warnings about values that a target added by natswarm 0.1 probably misreads. */
export function targetWarnings(view: View, target: AlertTarget): readonly string[] {
  const [found] = view.where('secret', 'name', target.secret.toLowerCase());
  const text = dataText(found?.spec.Data ?? '');
  const legacy = legacyVariables(text, target);
  return legacy ? [...commentWarnings(text), ...loginWarnings(legacy.get('URL'))] : [];
}

/** Returns warnings for whoever adds a target or updates its secret. Throws if the target cannot use the text. */
export function checkSecret(text: string, target: ParseSettings): readonly string[] {
  const { type, url, signingKey } = destinationFor(text, target);
  const isLiteral = legacyVariables(text, target) !== undefined;
  const warnings = [...(isLiteral ? commentWarnings(text) : []), ...loginWarnings(url)];
  // The Standard Webhooks specification writes a signing key as `whsec_`, followed by base64.
  if (type === 'webhook' && !signingKey.startsWith('whsec_'))
    warnings.push(
      'SIGNING_KEY does not begin with whsec_, so Standard Webhooks libraries reject the signature by default. See docs/alerts.md#webhook-signatures',
    );
  if (/^whsec_(?![A-Za-z0-9+/]+={0,2}$)/.test(signingKey))
    warnings.push(
      'SIGNING_KEY is not valid base64 after whsec_, so receivers will compute another signature',
    );
  for (const { name = 'URL', raw } of envLines(text))
    if (/^(["'])(?!.*\1)/.test(raw.trim()))
      warnings.push(
        `the quote at the start of ${name} is not closed, so it is read as a part of the value`,
      );
  return warnings;
}

/** Returns the alert targets that read this secret. */
export const targetsUsing = (view: View, secret: string): readonly AlertTarget[] =>
  alertingOf(view)?.targets.filter((one) => one.secret.toLowerCase() === secret.toLowerCase()) ??
  [];
