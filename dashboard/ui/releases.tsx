import type { ResponseOf } from '../../domain/operations/mod.ts';
import { moment, releaseNote } from '../model/words.ts';
import { useAnswer } from './answer.ts';
import { isPast, minute, shown } from './model.ts';
import { Columns, Unknown } from './parts.tsx';

/** Each stack's current release; its history unfolds. */
export function Releases() {
  const { answer = [], error } = useAnswer<ResponseOf<'release.list'>>(
    isPast.value ? undefined : 'releases',
  );
  if (error !== undefined) return <Unknown what="Releases" error={error} />;
  const stacks = new Set(shown.value?.services.map((service) => service?.stack));
  return answer.map(({ ID, Current, Drift, Releases: releases }) => (
    <details key={ID} class="releases">
      <summary>
        Releases of {ID}
        <span class="quiet">
          {stacks.has(ID) && Current !== undefined && ` · current: ${Current}`}
          {stacks.has(ID) ? Drift.length > 0 && ' · drift' : ' · removed'}
        </span>
      </summary>
      {stacks.has(ID) && Drift.length > 0 && (
        <p class="quiet">Drift: {Drift.map(({ Mark, Text }) => `${Mark} ${Text}`).join(', ')}</p>
      )}
      <table aria-label={`Releases of ${ID}`}>
        <Columns names={['Release', 'Author', 'Outcome']} />
        <tbody>
          {releases.map((release) => (
            <tr key={release.ID}>
              <td>
                {release.Number}
                <div class="quiet">{moment(Date.parse(release.CreatedAt), minute.value)}</div>
              </td>
              <td>
                {release.Author}
                <div class="quiet">{release.Commit}</div>
              </td>
              <td>
                {release.Outcome}
                <div class="quiet">{releaseNote(release)}</div>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </details>
  ));
}
