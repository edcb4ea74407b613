import { defaultSocket } from '../../client/host.ts';
import { progress } from '../../client/progress.ts';
import { destinationOf, type SshAddress } from '../../client/ssh-address.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { type Outcome, runProcess } from '../../lib/process.ts';

const dockerContext = (...args: readonly string[]): Promise<Outcome> =>
  runProcess(['docker', 'context', ...args]).catch(() => {
    throw new Error('--init needs the docker CLI on this machine to create a context; install it');
  });

async function change(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await dockerContext(...args);
  if (code !== 0) throw new Error(`docker context ${args[0]} failed: ${stderr}`);
}

/** Checks that a manager can get a Docker context. The returned function creates and selects it. */
export async function prepareContext(address: SshAddress): Promise<() => Promise<void>> {
  const { host, port } = address;
  const name = ['natswarm', host.replaceAll(':', '-'), port].filter(Boolean).join('-');
  const url = `ssh://${destinationOf(address)}${defaultSocket}`;
  const found = await dockerContext('inspect', '--format', '{{.Endpoints.docker.Host}}', name);
  if (found.code === 0 && found.stdout.trim() !== url)
    throw new Error(
      `the Docker context ${name} already points to ${found.stdout.trim()}; remove it with "docker context rm --force ${shellWord(name)}"`,
    );
  return async () => {
    if (found.code !== 0) await change('create', name, '--docker', `host=${url}`);
    await change('use', name);
    progress(`Switched to Docker context ${name}; "docker context use default" switches back.`);
    for (const variable of ['NATSWARM_HOST', 'DOCKER_HOST', 'DOCKER_CONTEXT'])
      if (process.env[variable])
        progress(`Warning: ${variable} overrides the context. Unset it to use this swarm.`);
  };
}
