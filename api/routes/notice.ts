import { listIn } from '../../domain/store/kinds/kind.ts';
import { ok, type RouteReply } from '../call.ts';
import { fieldsOrNone } from '../view/readable.ts';

/** Returns Docker's empty response, or the warnings if the command's result has any. */
export function okOrWarnings(result: unknown): RouteReply {
  const Warnings = listIn<string>(fieldsOrNone(result)['warnings']);
  return Warnings.length > 0 ? ok({ Warnings }) : ok();
}
