import { checkedText } from '../decoded-text.ts';
import type { Labels } from '../model/spec.ts';
import { sameData } from '../same-data.ts';
import { envLines, envValue, unquoted } from './env-file.ts';
import { invalid } from './faults.ts';

/** Reads the secret of a backup, which is an environment file for restic. Errors never quote its text. */

export interface ResticSettings {
  /** The environment. A repository may have been created with a further one: with an earlier password, under another name, or as 60a07b41 read the text. */
  readonly readings: readonly [Labels, ...Labels[]];
  /** PEM certificates of a private CA; '' for none. */
  readonly roots: string;
}

/** Other variables could make restic run programs, or send files of the node. */
const settingName =
  /^(RESTIC_(REPOSITORY|PASSWORD|REST_USERNAME|REST_PASSWORD|CACERT|COMPRESSION|PACK_SIZE)|AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|REGION|DEFAULT_REGION|CA_BUNDLE)|(B2|AZURE)_ACCOUNT_(ID|NAME|KEY|SAS)|AZURE_ENDPOINT_SUFFIX)$/;
const certificate =
  /-----BEGIN CERTIFICATE-----[\s\w+/=\\]*?-----END CERTIFICATE-----(\\n|\s*(?=-----|["']))?/g;

/** A repository may have been created with a password that looks like a comment. */
const valueIn = (raw: string): string => (/^\s+#/.test(raw) ? raw.trim() : envValue(raw));

const literalIn = (raw: string): string => unquoted(raw.trim());

function lineProblem(name: string, raw: string): string {
  if (raw.includes('\0')) return 'is not UTF-8: save the file as UTF-8';
  // anything else could be a part of a password
  if (/^(TZ|[A-Z][A-Z0-9]*(_[A-Z]+)+)$/.test(name))
    return `sets ${name}, which natswarm does not pass to restic`;
  return 'must set RESTIC_REPOSITORY, RESTIC_PASSWORD or a storage credential, as NAME=VALUE';
}

function variablesIn(text: string, read: (value: string) => string): Labels {
  // the line breaks stay, so that errors have the right line number
  const lines = envLines(text.replaceAll(certificate, (pem) => pem.replaceAll(/[^\n]/g, '')));
  const env: Record<string, string> = {};
  for (const { number, name = '', raw } of lines) {
    if (!settingName.test(name) || raw.includes('\0'))
      throw invalid(`line ${number} of the secret ${lineProblem(name, raw)}`);
    env[name] = read(raw);
  }
  return env;
}

/** Each volume has its own repository, so backups do not lock each other out. */
function environmentOf(variables: Labels, volume: string): Labels {
  const { AWS_REGION: region, AWS_CA_BUNDLE, RESTIC_CACERT = AWS_CA_BUNDLE, ...env } = variables;
  const { RESTIC_REPOSITORY: base = '' } = env;
  const separator = /^(b2|azure):[^:]*$/.test(base) ? ':' : '/';
  return {
    ...(region && { AWS_DEFAULT_REGION: region }),
    ...(RESTIC_CACERT?.startsWith('/') && { RESTIC_CACERT }),
    ...env,
    RESTIC_REPOSITORY: base.replace(/\/$/, '') + separator + volume,
  };
}

/** restic's REST server takes these for the parts of a repository, at any depth. */
const reservedByRest = ['config', 'data', 'index', 'keys', 'locks', 'snapshots'];

/**
 * A new repository gets the first name. No volume's name begins with `_`. Other servers of the REST protocol may have accepted a
 * reserved name, and such a repository stays in use.
 */
const repositoryNames = (base: string, volume: string): readonly [string, ...string[]] =>
  base.startsWith('rest:') && reservedByRest.includes(volume) ? [`_${volume}`, volume] : [volume];

export const passwordLine = /^[ \t]*(?:export )?RESTIC_PASSWORD ?=(.*)$/gm;
const passwordsMax = 16;

/** The one that counts comes first: that of the last line. */
export const passwordsIn = (text: string): readonly string[] =>
  [
    ...new Set(
      [...text.matchAll(passwordLine)].map(([, value = '']) => valueIn(value.trimEnd())).reverse(),
    ),
  ]
    .filter(Boolean)
    .slice(0, passwordsMax);

export function resticSettings(text: string, volume: string): ResticSettings {
  const variables = variablesIn(checkedText(text, 'the secret'), valueIn);
  const literal = variablesIn(text, literalIn);
  const { RESTIC_REPOSITORY: base = '', RESTIC_PASSWORD, RESTIC_CACERT, AWS_CA_BUNDLE } = variables;
  if (!RESTIC_PASSWORD || !/^(\/|(s3|rest|b2|azure):|sftp:[\w/])/.test(base))
    throw invalid(
      'the secret must set RESTIC_PASSWORD, and RESTIC_REPOSITORY to an absolute path or an s3:, rest:, sftp:, b2: or azure: location',
    );
  // restic would reject it, and print it
  if (/^rest:\w+:\/\/[^@/?#:]*:(?!\d*[/?#])[^@/?#]*[/?#][^@]*@/.test(base) && !base.includes('//['))
    throw invalid(
      'the password in RESTIC_REPOSITORY has special characters: set RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD instead',
    );
  const roots = (text.match(certificate) ?? []).map(
    (pem) => `${pem.replaceAll('\\n', '\n').trim()}\n`,
  );
  if (roots.length === 0 && !(RESTIC_CACERT ?? AWS_CA_BUNDLE ?? '/').startsWith('/'))
    throw invalid('RESTIC_CACERT must be a PEM certificate, or an absolute path on the nodes');
  const password = { ...variables, RESTIC_PASSWORD: literal['RESTIC_PASSWORD'] ?? '' };
  const location = literal['RESTIC_REPOSITORY'] ?? '';
  // a location that is only valid without its comment was refused
  const misplaced = /^["']/.test(location)
    ? password
    : { ...password, RESTIC_REPOSITORY: location };
  const earlier = [password, misplaced].filter(
    (one, i) => !sameData(one, i === 0 ? variables : password),
  );
  const others = [
    ...earlier,
    ...passwordsIn(text)
      .slice(1)
      .map((one) => ({ ...variables, RESTIC_PASSWORD: one })),
  ];
  const readingsOf = (name: string): ResticSettings['readings'] => [
    environmentOf(variables, name),
    ...others.map((one) => environmentOf(one, name)),
  ];
  const [name, ...formerNames] = repositoryNames(base, volume);
  return {
    readings: [...readingsOf(name), ...formerNames.flatMap(readingsOf)],
    roots: roots.join(''),
  };
}

/** URLs may contain a password. */
export const withoutCredentials = (text: string): string => text.replaceAll(/\/\/[^\s/]*@/g, '//');

/** Where the secret's repositories are, even if it is otherwise invalid. */
export function repositoryLocation(text: string): string {
  const value =
    [...text.matchAll(/^[^\S\n\r\u2028\u2029]*(?:export )?RESTIC_REPOSITORY ?=(.*)$/gm)].at(
      -1,
    )?.[1] ?? '';
  return withoutCredentials(valueIn(value.trimEnd())).replace(/\/$/, '').slice(0, 1_024);
}
