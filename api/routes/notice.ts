import { listIn } from '../../domain/kinds/kind.ts';
import { troubles } from '../../domain/troubles/troubles.ts';
import { reviewVolumes } from '../../domain/volumes/review.ts';
import { type Deps, ok, type RouteReply, type Routes } from '../call.ts';
import { fieldsOrNone } from '../view/readable.ts';

export interface ApiNotice {
  readonly Name: string;
  readonly Message: string;
  readonly Remedy: string;
}

export const noticeRoutes = ({ swarm, wallNow }: Deps): Routes => ({
  'GET /natswarm/notices': async () => {
    const view = await swarm.read();
    return ok(
      reviewVolumes(view, troubles({ view }, wallNow())).map(
        ({ name, what, remedy }): ApiNotice => ({ Name: name, Message: what, Remedy: remedy }),
      ),
    );
  },
});

/** Docker's empty response, unless the command's result has warnings. */
export function okOrWarnings(result: unknown): RouteReply {
  const Warnings = listIn<string>(fieldsOrNone(result)['warnings']);
  return Warnings.length > 0 ? ok({ Warnings }) : ok();
}
