import { useEffect } from 'preact/hooks';
import type { Why } from '../model/protocol.ts';
import { useFetch } from './use-fetch.ts';
import type { Note } from './map/scene.ts';
import { nodeName, notes, present } from './model.ts';
import { numberOf } from '../model/state.ts';
import { many } from '../model/words.ts';

/** Renders the nodes that refuse a pending task, grouped by reason. The map shows the reason beside each node. */
export function WhyPending(props: { readonly task: string; readonly revision: string }) {
  const path = `tasks/${encodeURIComponent(props.task)}/why`;
  const { data: why, error } = useFetch<Why>(path, props.revision);
  useEffect(() => {
    notes.value = why && notesOf(why);
    return () => {
      notes.value = undefined;
    };
  }, [why]);
  if (error !== undefined) return <p class="error">{error}</p>;
  if (!why) return null;
  const names = (ids: readonly string[]): string => {
    const known = ids.slice(0, 4).map(nodeName);
    return ids.length > 4 ? `${known.slice(0, 3).join(', ')} …` : known.join(', ');
  };
  return (
    <section>
      <h3>Why {why.task} is pending</h3>
      <table class="reasons">
        <tbody>
          {why.filters.map(({ filter, text, nodes }) => {
            const [nearest] = nearestFirst(nodes);
            return (
              <tr key={filter + text}>
                <td class="count">{nodes.length}</td>
                <td>{text}</td>
                <td class="quiet">
                  {nearest?.missing === undefined
                    ? names(nodes.map(({ id }) => id))
                    : `nearest: ${nodeName(nearest.id)}, ${nearest.lacks}`}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
      {why.fits.length > 0 && (
        <p class="note">
          {many(why.fits.length, 'node')} could run it now: {names(why.fits)}.
        </p>
      )}
      <p class="quiet note">{why.message}</p>
    </section>
  );
}

type Refused = Why['filters'][number]['nodes'];

/** Sorts the nodes by how much they are short of (`missing`). Those without such an amount come last. */
const nearestFirst = (nodes: Refused): Refused =>
  nodes.toSorted((a, b) => (a.missing ?? Infinity) - (b.missing ?? Infinity));

/** Returns the map's note for each node, by its index. `isNearest` marks the nodes that fit, and the closest one for each reason. */
function notesOf({ filters, fits }: Why): ReadonlyMap<number, Note> {
  const nodes = present.value?.nodes ?? [];
  const found = new Map<number, Note>();
  for (const { nodes: refused } of filters) {
    const [nearest] = nearestFirst(refused);
    for (const node of refused) {
      const isNearest = node === nearest && node.missing !== undefined;
      found.set(numberOf(nodes, node.id), { text: node.lacks, ...(isNearest && { isNearest }) });
    }
  }
  for (const id of fits) found.set(numberOf(nodes, id), { text: 'has capacity', isNearest: true });
  return found;
}
