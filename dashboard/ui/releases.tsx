import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { moment, releaseNote } from '../model/words.ts';
import { StackActions } from './act/buttons.tsx';
import { useFetch } from './use-fetch.ts';
import { findings, isPast, coarseTime, shown } from './model.ts';
import { Back, Columns, Title, Unknown, ProblemDetails } from './parts.tsx';

/** Renders a stack: the problems of its releases, the rollback button, and its history. */
export const Stack = ({ name }: { readonly name: string }) => (
  <>
    <Back />
    <Title name={name}>stack</Title>
    {findings.value
      .filter(({ kind, stack }) => kind === 'release-failed' && stack === name)
      .map((problem) => (
        <ProblemDetails key={problem.key} problem={problem} />
      ))}
    {!isPast.value && <StackActions stack={name} />}
    <Releases only={name} />
  </>
);

/** Renders each stack's current release with a collapsed history. With `only`, it renders that stack's history expanded. */
export function Releases({ only }: { readonly only?: string }) {
  // The list is requested again when the stacks' problems change, as they do when a release begins or fails.
  const revision = findings.value.map(({ key, stack }) => (stack ? key : '')).join('');
  const { data = [], error } = useFetch<ResponseOf<'release.list'>>(
    isPast.value ? undefined : 'releases',
    revision,
  );
  if (error !== undefined) return <Unknown what="Releases" error={error} />;
  // A stack that has a history but no services was removed. Drift is what has changed in a stack since its current release.
  const stacks = new Set(shown.value?.services.map((service) => service?.stack));
  const histories = data.filter(({ ID }) => only === undefined || ID === only);
  return histories.map(({ ID, Current, Drift, Releases: releases }) => (
    <details key={ID} class="releases" {...(only !== undefined && { open: true })}>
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
                <div class="quiet">{moment(Date.parse(release.CreatedAt), coarseTime.value)}</div>
              </td>
              <td>
                {release.Author}
                <div class="quiet">{release.Commit}</div>
              </td>
              <td>
                {release.Outcome}
                <div class="quiet">{releaseNote(release)}</div>
                {release.Failure?.Services.slice(1).map(
                  ({ Name, Text }) =>
                    Text && (
                      <div key={Name} class="quiet">
                        {Name}: {Text}
                      </div>
                    ),
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </details>
  ));
}
