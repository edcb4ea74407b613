import { listed } from '../../domain/common/words.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { volumeDisplayName } from '../../domain/orchestration/volume-placement/directories.ts';
import { bytes, moment } from '../model/words.ts';
import { useFetch } from './use-fetch.ts';
import { findings, isPast, coarseTime } from './model.ts';
import { Back, Columns, Title, Unknown, ProblemDetails } from './parts.tsx';

/** Renders a volume: its problems and its copies. */
export const Volume = ({ name }: { readonly name: string }) => (
  <>
    <Back />
    <Title name={volumeDisplayName(name)}>volume</Title>
    {findings.value
      .filter(({ volume }) => volume === name)
      .map((problem) => (
        <ProblemDetails key={problem.key + problem.what} problem={problem} />
      ))}
    <Volumes only={name} />
  </>
);

/** Renders the copies of all volumes, or of the volume `only`. */
export function Volumes({ only }: { readonly only?: string }) {
  const { data = [], error } = useFetch<readonly LocalVolume[]>(
    isPast.value ? undefined : 'volumes',
  );
  if (error !== undefined) return <Unknown what="Volumes" error={error} />;
  const volumes = data.filter(({ ID }) => only === undefined || ID === only);
  if (volumes.length === 0) return null;
  return (
    <table class="volumes" aria-label="Volumes">
      <Columns names={['Volume', 'Node', 'Size', 'Last backup']} />
      <tbody>
        {volumes.flatMap(({ ID, Copies, LastBackupAt }) =>
          Copies.map(({ NodeID, Hostname, Volume = ID, State, Size, Users }) => (
            <tr key={`${Volume} ${NodeID}`} class={isLeftover(State) ? 'quiet' : undefined}>
              <td>
                {volumeDisplayName(ID)}
                <div class="quiet">{copyNote(State, Users)}</div>
              </td>
              <td>{Hostname}</td>
              <td>{Size === undefined ? '' : bytes(Size)}</td>
              <td>
                {!isLeftover(State) &&
                  (LastBackupAt ? moment(Date.parse(LastBackupAt), coarseTime.value) : 'never')}
              </td>
            </tr>
          )),
        )}
      </tbody>
    </table>
  );
}

type CopyState = LocalVolume['Copies'][number]['State'];

/** Reports whether a copy is not the volume's current one. A `missing` copy is the current one, although its node lacks it. */
const isLeftover = (state: CopyState): boolean => state !== 'live' && state !== 'missing';

/** Returns the note below a copy's name, or false if there is none. */
function copyNote(state: CopyState, users: readonly string[]): string | false {
  if (state === 'live') return users.length > 0 && `used by ${listed(users, 5)}`;
  if (state === 'missing') return 'missing on its node';
  return `leftover copy (${state})`;
}
