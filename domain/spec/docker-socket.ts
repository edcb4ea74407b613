/** Mounts of Docker's socket, through which tools such as Traefik expect to see the swarm. */

/** Where Docker's clients, and most stack files, expect the API. */
export const dockerSocket = '/run/docker.sock';
/** Where the engine's socket is while natswarm serves Docker's usual path. */
export const movedSocket = '/run/docker-engine.sock';
export const takeSocketCommand = 'natswarm install --take-socket --keep-containers';

/** Reports whether a path, or a unix:// URL, is that of Docker's usual socket. */
export const isDockerSocket = (address: string): boolean =>
  /^(?:unix:\/\/)?(?:\/+var)?\/+run\/+docker\.sock\/?$/.test(address);

interface WithMounts {
  readonly Mounts?: readonly { readonly Source?: string | undefined }[] | null | undefined;
}

/** Reports whether a container mounts Docker's socket, or the directory that contains it. */
export const mountsDockerSocket = (container: WithMounts | undefined): boolean =>
  container?.Mounts?.some(({ Source = '' }) =>
    [Source, `${Source}/docker.sock`].some(isDockerSocket),
  ) === true;
