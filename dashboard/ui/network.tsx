import type { FileRow, NetworkDetails, PageService } from '../model/protocol.ts';
import { useFetch } from './use-fetch.ts';
import { hrefOf, isPast, running, shown } from './model.ts';
import { Age, Back, Facts, Gone, Title } from './parts.tsx';
import { numberOf } from '../model/state.ts';
import { inOrder, shortName } from '../model/tally.ts';
import { formatNumber, many } from '../model/words.ts';

/** Renders a network with the services that are attached to it. Its settings are available only for the present state. */
export function Network({ id }: { readonly id: string }) {
  const state = shown.value;
  const network = state?.networks[numberOf(state.networks, id)];
  const path = network && !isPast.value ? `networks/${encodeURIComponent(network.id)}` : undefined;
  const { data: details, error } = useFetch<NetworkDetails>(path);
  if (!state) return null;
  if (!network) return <Gone what="network" />;
  const services = inOrder(state.services).filter(([, each]) =>
    each.networks?.includes(network.id),
  );
  const isEncrypted =
    details?.isEncrypted || (state.swarm.encrypted && details?.driver === 'overlay');
  const otherNetworkNames = ({ networks = [] }: PageService): string =>
    networks
      .filter((each) => each !== network.id)
      .map((each) => state.networks.find((other) => other.id === each)?.name ?? each)
      .join(', ');
  return (
    <>
      <Back />
      <Title name={network.name}>Network, {many(services.length, 'service')}</Title>
      {error !== undefined && <p class="error">{error}</p>}
      {details && (
        <section>
          <Facts
            facts={[
              ['Driver', details.driver],
              ['Subnet', details.subnets.join(', ')],
              ['Encrypted', isEncrypted ? 'yes' : 'no'],
              ['Internal', details.isInternal && 'yes, without external access'],
            ]}
          />
        </section>
      )}
      <Users
        services={services}
        more={(service) => otherNetworkNames(service) && `also on ${otherNetworkNames(service)}`}
      />
    </>
  );
}

function Users(props: {
  readonly services: readonly (readonly [number, PageService])[];
  readonly more?: (service: PageService) => string;
}) {
  if (props.services.length === 0) return <p class="quiet">No service uses it.</p>;
  return (
    <section>
      <h3 id="users">Services</h3>
      <table aria-labelledby="users">
        <tbody>
          {props.services.map(([number, service]) => (
            <tr key={service.id}>
              <td>
                <a href={hrefOf({ kind: 'service', id: service.id })}>{shortName(service)}</a>
              </td>
              <td class="count">{formatNumber(running.value[number] ?? 0)}</td>
              <td class="quiet wide">{props.more?.(service)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** Renders a secret or config with the services that use it, without its content. */
export function File({ id }: { readonly id: string }) {
  const { data: files, error } = useFetch<readonly FileRow[]>('files');
  const state = shown.value;
  if (error !== undefined) return <p class="error">{error}</p>;
  if (!state || !files) return null;
  const file = files.find((each) => each.id === id);
  if (!file) return <Gone what="secret or config" />;
  const users = inOrder(state.services).filter(([, service]) => file.services.includes(service.id));
  return (
    <>
      <Back />
      <Title name={file.name}>
        {file.kind === 'secret' ? 'Secret' : 'Config'}, changed <Age at={file.changedAt} /> ago
      </Title>
      <Users services={users} />
    </>
  );
}
