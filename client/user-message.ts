import { errorText } from '../domain/common/errors.ts';

/** Matches a file system error of Node.js, such as `ENOENT: no such file or directory, open '/a'`, and captures its cause and path. */
const fileErrorPattern = /\bE[A-Z]+: ([a-z /-]+), \w+(?: '(.*)')?/g;

/** Returns an error's message without the gRPC prefixes and errno names that may be nested in it. */
export const userMessage = (error: unknown): string =>
  errorText(error)
    .replaceAll(/rpc error: code = \w+ desc = /g, '')
    .replaceAll(fileErrorPattern, plainFileError)
    .replaceAll(/\bspawn (\S+) ENOENT/g, '$1: command not found')
    .replaceAll(/\bconnect ENOENT (\S+)/g, '$1: no such socket');

/** Rewrites a match of `fileErrorPattern` as `PATH: CAUSE`. It omits the path if the message names it just before the match. */
function plainFileError(
  _match: string,
  cause: string,
  path: string | undefined,
  offset: number,
  message: string,
): string {
  if (path === undefined) return cause;
  const isPathNamed = message.slice(0, offset).endsWith(`${path}: `);
  return isPathNamed ? cause : `${path}: ${cause}`;
}
