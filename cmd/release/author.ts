import { randomUUID } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import { runProcess } from '../../lib/process.ts';

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // a container's user may have no name
    return 'unknown';
  }
}

/** Returns the fields that identify a release request: its author and a unique key. */
export function submitter(): { readonly author: string; readonly key: string } {
  const { NATSWARM_AUTHOR, GITHUB_ACTOR, GITLAB_USER_LOGIN } = process.env;
  const author = NATSWARM_AUTHOR || GITHUB_ACTOR || GITLAB_USER_LOGIN;
  return { author: author || `${userName()}@${hostname()}`, key: randomUUID() };
}

/** Returns the Git commit of a directory, with `-dirty` if tracked files have changed. Falls back to the commit in CI variables. */
export async function commitIn(dir: string): Promise<string | undefined> {
  const describe = ['describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'];
  const git = await runProcess(['git', '-C', dir || '.', ...describe]).catch(() => undefined);
  const { GITHUB_SHA, CI_COMMIT_SHA } = process.env;
  return git?.code === 0
    ? git.stdout.trim()
    : (GITHUB_SHA || CI_COMMIT_SHA)?.slice(0, 12) || undefined;
}
