import { checkedText } from '../common/decoded-text.ts';
import type { Labels } from '../model/spec.ts';
import { sameData } from '../common/same-data.ts';
import { envLines, envValue, unquoted } from './env-file.ts';
import { invalid } from './faults.ts';

/**
 * Reads the secret of a backup, which is an environment file for restic. Errors never quote its text.
 *
 * A repository opens only with the password and the location with which it was created. So the result has several "readings" of the
 * secret, which are tried in turn. One of them is the "literal" reading of earlier natswarm versions, in which a trailing comment is
 * part of the value: `RESTIC_PASSWORD=abc # note` means `abc`, and literally `abc # note`.
 */

export interface ResticSettings {
  /**
   * The sets of environment variables with which restic is tried, in order. The first set is the secret's current meaning. The other sets
   * are fallbacks, because a repository may have been created with an earlier password, under another name, or with the values as an
   * earlier natswarm version parsed them.
   */
  readonly readings: readonly [Labels, ...Labels[]];
  /** PEM certificates of a private CA; '' for none. */
  readonly roots: string;
}

/** The variables that the secret may set. Others could make restic run programs, or send files from the node. */
const settingName =
  /^(RESTIC_(REPOSITORY|PASSWORD|REST_USERNAME|REST_PASSWORD|CACERT|COMPRESSION|PACK_SIZE)|AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|REGION|DEFAULT_REGION|CA_BUNDLE)|(B2|AZURE)_ACCOUNT_(ID|NAME|KEY|SAS)|AZURE_ENDPOINT_SUFFIX)$/;
const certificate =
  /-----BEGIN CERTIFICATE-----[\s\w+/=\\]*?-----END CERTIFICATE-----(\\n|\s*(?=-----|["']))?/g;

/** Parses a backup's secret into restic's settings for one volume. Throws if the secret is invalid. */
export function resticSettings(text: string, volume: string): ResticSettings {
  const variables = variablesIn(checkedText(text, 'the secret'), valueIn);
  const literalVariables = variablesIn(text, literalIn);
  checkRepository(variables);
  const roots = rootCertificatesIn(text, variables);
  const fallbacks = [
    ...literalFallbacks(variables, literalVariables),
    ...olderPasswordFallbacks(variables, text),
  ];
  const readingsOf = (name: string): ResticSettings['readings'] => [
    environmentOf(variables, name),
    ...fallbacks.map((fallback) => environmentOf(fallback, name)),
  ];
  const [name, ...formerNames] = repositoryNames(variables['RESTIC_REPOSITORY'] ?? '', volume);
  return { readings: [...readingsOf(name), ...formerNames.flatMap(readingsOf)], roots };
}

/** Throws unless the secret has a password and a usable location. */
function checkRepository({ RESTIC_REPOSITORY: location = '', RESTIC_PASSWORD }: Labels): void {
  const isSupportedLocation = /^(\/|(s3|rest|b2|azure):|sftp:[\w/])/.test(location);
  if (!RESTIC_PASSWORD || !isSupportedLocation)
    throw invalid(
      'the secret must set RESTIC_PASSWORD, and RESTIC_REPOSITORY to an absolute path or an s3:, rest:, sftp:, b2: or azure: location',
    );
  if (hasUnescapedUrlPassword(location))
    throw invalid(
      'the password in RESTIC_REPOSITORY has special characters: set RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD instead',
    );
}

/**
 * Reports whether the password in a `rest:` URL contains an unescaped `/`, `?` or `#`. restic would reject the URL, and print it with the
 * password. A URL that begins with an IPv6 address is exempt, because the colons of the address do not begin a password.
 */
const hasUnescapedUrlPassword = (location: string): boolean =>
  /^rest:\w+:\/\/[^@/?#:]*:(?!\d*[/?#])[^@/?#]*[/?#][^@]*@/.test(location) &&
  !location.includes('//[');

/** Returns the PEM certificates in the secret, or '' for none. Throws if it has none, and names a CA file by a relative path. */
function rootCertificatesIn(text: string, { RESTIC_CACERT, AWS_CA_BUNDLE }: Labels): string {
  const roots = (text.match(certificate) ?? []).map(
    (pem) => `${pem.replaceAll('\\n', '\n').trim()}\n`,
  );
  const caFile = RESTIC_CACERT ?? AWS_CA_BUNDLE;
  if (roots.length === 0 && caFile !== undefined && !caFile.startsWith('/'))
    throw invalid('RESTIC_CACERT must be a PEM certificate, or an absolute path on the nodes');
  return roots.join('');
}

/** Returns the variables with the literal password, and then with the literal location too. It omits a step that changes nothing. */
function literalFallbacks(variables: Labels, literalVariables: Labels): readonly Labels[] {
  const { RESTIC_PASSWORD = '', RESTIC_REPOSITORY = '' } = literalVariables;
  const fallbacks: Labels[] = [];
  const withLiteralPassword = { ...variables, RESTIC_PASSWORD };
  if (!sameData(withLiteralPassword, variables)) fallbacks.push(withLiteralPassword);

  // A quoted location with a comment keeps its quotes when it is read literally. Earlier versions refused that, so no repository is there.
  if (/^["']/.test(RESTIC_REPOSITORY)) return fallbacks;
  const withLiteralLocation = { ...withLiteralPassword, RESTIC_REPOSITORY };
  if (!sameData(withLiteralLocation, withLiteralPassword)) fallbacks.push(withLiteralLocation);
  return fallbacks;
}

/** Returns the variables with each password that a later line of the secret has overridden, the newest first. */
function olderPasswordFallbacks(variables: Labels, text: string): readonly Labels[] {
  const olderPasswords = passwordsIn(text).slice(1);
  return olderPasswords.map((password) => ({ ...variables, RESTIC_PASSWORD: password }));
}

/** Returns a variable's value. A value that looks like a comment is kept, because a repository may have such a password. */
const valueIn = (raw: string): string => (/^\s+#/.test(raw) ? raw.trim() : envValue(raw));

/** Returns a variable's value as earlier versions parsed it, with any trailing comment as a part of it. */
const literalIn = (raw: string): string => unquoted(raw.trim());

function lineProblem(name: string, raw: string): string {
  if (raw.includes('\0')) return 'is not UTF-8: save the file as UTF-8';
  // The name is quoted only if it looks like a variable, because anything else could be part of a password.
  if (/^(TZ|[A-Z][A-Z0-9]*(_[A-Z]+)+)$/.test(name))
    return `sets ${name}, which natswarm does not pass to restic`;
  return 'must set RESTIC_REPOSITORY, RESTIC_PASSWORD or a storage credential, as NAME=VALUE';
}

function variablesIn(text: string, read: (value: string) => string): Labels {
  // Certificates are cut out, because they are read separately. Their line breaks stay, so that errors have the right line number.
  const lines = envLines(text.replaceAll(certificate, (pem) => pem.replaceAll(/[^\n]/g, '')));
  const env: Record<string, string> = {};
  for (const { number, name = '', raw } of lines) {
    if (!settingName.test(name) || raw.includes('\0'))
      throw invalid(`line ${number} of the secret ${lineProblem(name, raw)}`);
    env[name] = read(raw);
  }
  return env;
}

/** Returns restic's environment for one volume. Each volume has its own repository, so that backups do not lock each other out. */
function environmentOf(variables: Labels, volume: string): Labels {
  const { AWS_REGION: region, AWS_CA_BUNDLE, RESTIC_CACERT = AWS_CA_BUNDLE, ...env } = variables;
  const { RESTIC_REPOSITORY: base = '' } = env;
  // These locations have the form `b2:BUCKET:PATH`, so a bare bucket needs a colon before the volume's name.
  const separator = /^(b2|azure):[^:]*$/.test(base) ? ':' : '/';
  return {
    // `AWS_REGION` and `AWS_CA_BUNDLE` are aliases. A CA is passed on only as a path; one in PEM format is in `roots`.
    ...(region && { AWS_DEFAULT_REGION: region }),
    ...(RESTIC_CACERT?.startsWith('/') && { RESTIC_CACERT }),
    ...env,
    RESTIC_REPOSITORY: base.replace(/\/$/, '') + separator + volume,
  };
}

/** The names that restic's REST server treats as parts of a repository, at any depth of a path. */
const reservedByRest = ['config', 'data', 'index', 'keys', 'locks', 'snapshots'];

/**
 * Returns the names that a volume's repository may have. A new repository gets the first name. If the REST server reserves the volume's
 * name, the first name has the prefix `_`, as in `_data`; no volume name begins with `_`. The plain name follows as a fallback, because
 * other servers of that protocol may have accepted it, and such a repository stays in use.
 */
const repositoryNames = (base: string, volume: string): readonly [string, ...string[]] =>
  base.startsWith('rest:') && reservedByRest.includes(volume) ? [`_${volume}`, volume] : [volume];

/** Matches each line of the secret that sets `RESTIC_PASSWORD`, and captures the value. */
export const passwordLine = /^[ \t]*(?:export )?RESTIC_PASSWORD ?=(.*)$/gm;
const passwordsMax = 16;

/** Returns all passwords in the secret, from its last line to its first. The first result is the one in effect. */
export function passwordsIn(text: string): readonly string[] {
  const passwords = [...text.matchAll(passwordLine)].map(([, raw = '']) => valueIn(raw.trimEnd()));
  const distinctNewestFirst = [...new Set(passwords.reverse())];
  return distinctNewestFirst.filter((password) => password !== '').slice(0, passwordsMax);
}

/** Removes the user name and password from all URLs in a text. */
export const withoutCredentials = (text: string): string => text.replaceAll(/\/\/[^\s/]*@/g, '//');

/** Matches each line of the secret that sets `RESTIC_REPOSITORY`, and captures the value. */
const repositoryLine = /^[^\S\n\r\u2028\u2029]*(?:export )?RESTIC_REPOSITORY ?=(.*)$/gm;

/** Returns the location of the secret's repositories, without credentials. It works even if the secret is otherwise invalid. */
export function repositoryLocation(text: string): string {
  const lastLine = [...text.matchAll(repositoryLine)].at(-1);
  const location = valueIn((lastLine?.[1] ?? '').trimEnd());
  return withoutCredentials(location).replace(/\/$/, '').slice(0, 1_024);
}
