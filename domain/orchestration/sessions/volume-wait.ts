import type { ClusterVolume, VolumePublication } from '../../model/volume.ts';
import { shellWord } from '../../common/shell.ts';
import type { View } from '../../store/view.ts';

/**
 * Describes what a CSI volume is waiting for, and why, or returns undefined if nothing is pending. The text follows the volume's name
 * in a sentence, for example "is being created".
 */
export function volumeWait(
  view: View,
  { info, isRemoved, publications, error }: ClusterVolume,
): string | undefined {
  if (isRemoved === true && publications.length === 0) return withError('is being removed', error);
  if (info === undefined) return withError('is being created', error);
  for (const publication of publications) {
    const wait = publicationWait(view, publication);
    if (wait !== undefined) return wait;
  }
  return undefined;
}

function publicationWait(
  view: View,
  { nodeId, state, error }: VolumePublication,
): string | undefined {
  const node = view.node(nodeId);
  const name = node?.description?.hostname ?? nodeId;
  const isMounted = state === 'published' || state === 'pending-node-unpublish';
  if (isMounted && node?.status.state === 'down')
    return `stays on node ${name}, which is down, until that node is back; if it is permanently lost: docker node rm ${shellWord(name)}`;
  switch (state) {
    case 'published':
      return undefined;
    case 'pending-publish':
      return withError(`is being attached to node ${name}`, error);
    case 'pending-node-unpublish':
      return withError(`is being unmounted on node ${name}`, error);
    case 'pending-controller-unpublish':
      return withError(`is being detached from node ${name}`, error);
  }
}

const withError = (text: string, error: string | undefined): string =>
  error === undefined ? text : `${text}: ${error}`;
