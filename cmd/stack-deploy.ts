import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { InvalidArgumentError, Option } from 'commander';
import { meant } from '../domain/nearest.ts';
import type { DaemonHost } from './client/host.ts';

export interface StackDeployOptions {
  readonly composeFile: readonly string[];
  readonly prune?: boolean;
  readonly resolveImage: string;
  readonly withRegistryAuth?: boolean;
}

const ways = ['always', 'changed', 'never'];

export const pruneOption = (): Option =>
  new Option('--prune', 'also remove services that the files no longer have');
export const resolveImageOption = (): Option =>
  new Option('--resolve-image <always|changed|never>', 'as docker stack deploy has it')
    .default('always')
    .argParser((text) => {
      const way = text.trim().toLowerCase();
      if (ways.includes(way)) return way;
      throw new InvalidArgumentError(`unknown choice "${text}"${meant(text, ways)}`);
    });

/** Variables that lead the docker CLI and Docker Compose to the daemon. */
export const dockerAt = ({ url, tls }: Omit<DaemonHost, 'from'>): NodeJS.ProcessEnv => ({
  DOCKER_CONTEXT: undefined,
  DOCKER_HOST: url,
  DOCKER_TLS: tls?.isUnchecked === true ? '1' : undefined,
  DOCKER_TLS_VERIFY: tls !== undefined && tls.isUnchecked !== true ? '1' : undefined,
  DOCKER_CERT_PATH: tls?.dir,
});

/** Runs in a separate process group, so that Ctrl+C does not interrupt it. Resolves with its warnings. */
export async function stackDeploy(
  host: Omit<DaemonHost, 'from'>,
  stack: string,
  { composeFile, prune, resolveImage, withRegistryAuth }: StackDeployOptions,
  stdout: 'inherit' | 'ignore',
): Promise<string> {
  const args = ['stack', 'deploy', '--detach', '--resolve-image', resolveImage];
  for (const file of composeFile) args.push('--compose-file', file);
  if (prune === true) args.push('--prune');
  if (withRegistryAuth === true) args.push('--with-registry-auth');
  const child = spawn('docker', [...args, '--', stack], {
    env: { ...process.env, ...dockerAt(host) },
    stdio: ['inherit', stdout, 'pipe'],
    detached: true,
  });
  const stop = (): boolean => child.kill();
  process.once('exit', stop);
  const [said, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
    .catch((error: Error) => {
      throw new Error(`the docker CLI is needed for this: ${error.message}`);
    })
    .finally(() => process.off('exit', stop));
  if (code !== 0) throw new Error(said.trim() || `docker stack deploy ended with ${code}`);
  return withoutWrapping(said);
}

/** The client's warning about an image that no registry has takes five lines. */
function withoutWrapping(said: string): string {
  const warning =
    /image (\S+) could not be accessed on a registry to record\s+its digest\.[^]*?versions of the image\.\n*/g;
  const images = [...new Set(Array.from(said.matchAll(warning), ([, image]) => image))].join(', ');
  const line = `image ${images} was not found in a registry; nodes use the one that they or other nodes have under this name\n`;
  return said.replaceAll(warning, '') + (images && line);
}
