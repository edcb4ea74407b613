import { compact } from '../../domain/common/compact.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import type { Release } from '../../domain/model/release.ts';
import { currentOf, historyOf } from '../../domain/releases/history.ts';
import { stabilityText } from '../../domain/releases/plan-release.ts';
import { serviceStandings, siteStandings } from '../../domain/releases/standing.ts';
import type { View } from '../../domain/store/view.ts';
import { releaseView } from './release.ts';

/** Returns the API view of a release with its progress. */
export function followedReleaseView(
  view: View,
  release: Release,
  now: number,
): ResponseOf<'release.get'> {
  const { stack, undone } = release;
  // A repeated deploy shares the content of the release that it repeats.
  const { content } =
    historyOf(view, stack).find(({ number }) => number === release.number) ?? release;
  return {
    ...releaseView({ ...release, content }),
    Progress: progressOf(view, release, now),
    ...compact({ Waiting: stabilityText(release, now) }),
    ...(undone && { Undone: { Steps: undone.steps, Errors: undone.errors } }),
  };
}

/** Returns the progress of a release's services, followed by that of the stack's sites: its HTTPS proxy routes that do not work yet. */
function progressOf(
  view: View,
  release: Release,
  now: number,
): ResponseOf<'release.get'>['Progress'] {
  const { id, stack, outcome, runningSince, work } = release;
  // Sites are shown only once all services run.
  const showsSites = outcome === 'running' && runningSince !== undefined;
  const sites = showsSites ? siteStandings(view, stack, now) : [];
  // Services are shown while the release runs, and also after the current release has failed, because they may yet converge.
  const showsServices = work ?? (outcome === 'failed' && currentOf(view, stack)?.id === id);
  const services =
    release.fetch?.progress ?? (showsServices ? serviceStandings(view, release, now) : []);
  const servicesWithoutSite = services.filter(
    ({ name }) => !sites.some((one) => one.name === name),
  );
  return [...servicesWithoutSite, ...sites].map(({ name, state, text }) => ({
    Name: name,
    State: state,
    Text: text,
  }));
}
