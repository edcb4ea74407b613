import type { ApiDomain } from '../../domain/model/api-domain.ts';
import { useFetch } from './use-fetch.ts';
import { isPast } from './model.ts';
import { Columns, Unknown } from './parts.tsx';

/** Renders the HTTPS proxy's domains with their routes and certificates. It is empty for a past state. */
export function Domains() {
  const { data = [], error } = useFetch<readonly ApiDomain[]>(isPast.value ? undefined : 'domains');
  if (error !== undefined) return <Unknown what="Domains" error={error} />;
  if (data.length === 0) return null;
  return (
    <table class="domains" aria-label="Domains">
      <Columns names={['Domain', 'Status']} />
      <tbody>
        {data.map(({ ID, Routes, ExpiresAt, Status, Reason, Error: error = Reason }) => (
          <tr key={ID}>
            <td>
              {ID}
              <div class="quiet">
                {Routes.map(({ Service, Path }) =>
                  Path === '/' ? Service : `${Service} (${Path})`,
                ).join(', ')}
              </div>
            </td>
            <td>
              {Status}
              <div class="quiet">
                {ExpiresAt
                  ? `certificate valid until ${ExpiresAt.slice(0, 10)}`
                  : 'no certificate yet'}
              </div>
              {error && <div class="quiet">{error}</div>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
