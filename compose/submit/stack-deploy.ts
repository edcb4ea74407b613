import type { DaemonHost } from '../../client/host.ts';
import { startProcess } from '../../lib/process.ts';
import type { ReadGroups } from '../plan/read-ahead.ts';

export interface StackDeployOptions {
  readonly composeFile: readonly string[];
  readonly prune?: boolean;
  readonly resolveImage: string;
  readonly withRegistryAuth?: boolean;
  readonly expectedReads?: ReadGroups;
}

/** Returns the environment variables that point the docker CLI and Docker Compose at the daemon. */
export const dockerAt = ({ url, tls, tunnel }: Omit<DaemonHost, 'from'>): NodeJS.ProcessEnv => ({
  DOCKER_CONTEXT: undefined,
  DOCKER_HOST: tunnel === undefined ? url : `unix://${tunnel}`,
  DOCKER_TLS: tls?.isUnchecked === true ? '1' : undefined,
  DOCKER_TLS_VERIFY: tls !== undefined && tls.isUnchecked !== true ? '1' : undefined,
  DOCKER_CERT_PATH: tls?.dir,
});

/**
 * Runs `docker stack deploy` and resolves with its warnings. It has its own process group, so that Ctrl+C does not interrupt it.
 * @param stdout `inherit` shows the CLI's output and the progress of registry lookups, and `progress` only the latter. `ignore`, for a
 * plan, writes nothing to standard output.
 */
export async function stackDeploy(
  host: Omit<DaemonHost, 'from'>,
  stack: string,
  { composeFile, prune, resolveImage, withRegistryAuth }: StackDeployOptions,
  stdout: 'inherit' | 'progress' | 'ignore',
): Promise<string> {
  const args = ['stack', 'deploy', '--detach', '--resolve-image', resolveImage];
  for (const file of composeFile) args.push('--compose-file', file);
  if (prune === true) args.push('--prune');
  if (withRegistryAuth === true) args.push('--with-registry-auth');
  const child = startProcess(['docker', ...args, '--', stack], {
    env: { ...process.env, ...dockerAt(host) },
    stdio: ['inherit', stdout === 'inherit' ? stdout : 'ignore', 'pipe'],
    detached: true,
    endsAtExit: true,
    killSignal: 'SIGTERM',
    stderrMax: 1_000_000,
  });
  // a plan's output is read by scripts, so its progress goes to a terminal only
  const output = stdout === 'ignore' ? process.stderr : process.stdout;
  const isShown = resolveImage !== 'never' && (stdout !== 'ignore' || output.isTTY);
  const progress = isShown ? lookupProgress((line) => output.write(line)) : undefined;
  const { code, stderr } = await child.ended
    .catch((error: Error) => {
      throw new Error(`the docker CLI is required, but could not be started: ${error.message}`);
    })
    .finally(() => clearInterval(progress));
  if (code !== 0) throw new Error(stderr || `docker stack deploy exited with code ${code}`);
  return stderr && `${stderr}\n`;
}

/** Prints progress every 5 s until the returned timer is cleared, because the docker CLI is silent while it waits for a registry. */
export function lookupProgress(write: (line: string) => void): NodeJS.Timeout {
  const everyS = 5;
  let seconds = 0;
  write('Resolving image digests\n');
  return setInterval(() => {
    seconds += everyS;
    write(`Still resolving after ${seconds} s; --resolve-image never skips registry lookups\n`);
  }, everyS * 1_000);
}

/** Shortens the docker CLI's five-line warnings about images that no registry has to one line. Omits images the daemon warned about. */
export function shortenImageWarnings(output: string): string {
  const warning =
    /image (\S+) could not be accessed on a registry to record\s+its digest\.[^]*?versions of the image\.\n*/g;
  const rest = output.replaceAll(warning, '');
  const images = [...new Set(Array.from(output.matchAll(warning), ([, image]) => image))]
    .filter((image) => !rest.includes(`image ${image} `))
    .join(', ');
  const line = `image ${images} was not found in a registry, or its registry is unavailable; nodes use a local copy or fetch it from another node\n`;
  return rest + (images && line);
}
