import { errorText } from '../domain/common/errors.ts';

/** Returns an error's message without the gRPC prefixes and errno names that may be nested in it. */
export const userMessage = (error: unknown): string =>
  errorText(error)
    .replaceAll(/rpc error: code = \w+ desc = /g, '')
    .replaceAll(
      /\bE[A-Z]+: ([a-z /-]+), \w+(?: '(.*)')?/g,
      (_, why: string, path: string | undefined, at: number, all: string) =>
        path === undefined || all.slice(0, at).endsWith(`${path}: `) ? why : `${path}: ${why}`,
    )
    .replaceAll(/\bspawn (\S+) ENOENT/g, '$1: command not found')
    .replaceAll(/\bconnect ENOENT (\S+)/g, '$1: no such socket');
