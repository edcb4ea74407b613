import type {
  OperationName,
  OperationWith,
  RequestOf,
  ResponseOf,
} from '../../domain/interface/operations/mod.ts';
import { capitalized, type Transport } from '../../domain/interface/operations/request.ts';
import type { Caller, Deps, ObjectActions } from '../call.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** Carries out an operation whose request and permission were checked. */
export type Handler<Name extends OperationName> = (
  deps: Deps,
  request: RequestOf<Name>,
  caller: Caller,
  transport: Transport,
) => Promise<ResponseOf<Name>>;

export type Handlers = {
  readonly [Name in OperationName]?: Name extends OperationWith<{ isList: true }>
    ? ObjectActions['list']
    : Handler<Name>;
};

/** Converts a command's result to a response: `{id, warnings}` becomes `{ID, Warnings}`. */
export function responseOf<Response = { readonly ID: string }>(result: unknown): Response {
  const { id, warnings, ...rest } = fieldsOrNone(result);
  return {
    ...(id !== undefined && { ID: id }),
    ...Object.fromEntries(Object.entries(rest).map(([name, value]) => [capitalized(name), value])),
    ...(Array.isArray(warnings) && warnings.length > 0 && { Warnings: warnings }),
  } as Response;
}

/** Returns a handler that forwards the request to the leader as this command. */
export const forward =
  (command: string) =>
  async <Response>({ swarm }: Deps, request: object, caller: Caller): Promise<Response> =>
    responseOf(await swarm.command(command, { ...request, ...caller }));
