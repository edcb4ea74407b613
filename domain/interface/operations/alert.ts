import * as v from 'valibot';
import { targetTypes } from '../../model/alerting.ts';
import { changed, type Definitions, needs, takes, text, whole } from './definition.ts';

const optionalText = v.exactOptional(v.string());
const warnings = v.exactOptional(v.array(v.string()));
const common = { permission: 'admin', effect: 'change' } as const;
const id = needs(text, 'name of the target');

/** Operations on alerts and their targets (docs/alerts.md). Times are in RFC 3339 format. */
export const alertOperations = {
  'alert.list': {
    ...common,
    summary: 'the alert targets, the open alerts and the silence',
    permission: 'read',
    effect: 'read',
    http: { route: 'GET /natswarm/alerts' },
    request: {},
    response: v.object({
      Targets: v.array(
        v.object({
          ID: v.string(),
          Type: v.picklist(targetTypes),
          Secret: v.string(),
          LastSentAt: optionalText,
          /** Why the latest attempt has failed, or why some recipients lack a mail. */
          Error: optionalText,
          /** Warnings about the content of the target's secret. */
          Warnings: warnings,
          Test: v.exactOptional(
            v.object({ ID: v.string(), Done: v.boolean(), Error: optionalText }),
          ),
        }),
      ),
      Alerts: v.array(
        v.object({
          ID: v.string(),
          Kind: v.string(),
          /** `critical` or `warning`. */
          Severity: optionalText,
          Title: v.string(),
          Text: v.string(),
          Next: v.string(),
          Since: v.string(),
        }),
      ),
      SilencedUntil: optionalText,
    }),
  },
  'alert.add': {
    ...common,
    summary: 'send alerts to a new target',
    http: { route: 'POST /natswarm/alerts/{id}/add' },
    request: {
      id,
      secret: needs(text, 'name of the secret with its URL'),
      type: takes(
        v.picklist(targetTypes, `one of ${targetTypes.join(', ')}`),
        'by default, the URL decides',
      ),
    },
    response: v.object({ ID: v.string(), Type: v.picklist(targetTypes), Warnings: warnings }),
  },
  'alert.remove': {
    ...common,
    summary: 'remove an alert target; its secret stays',
    effect: 'destroy',
    http: { route: 'DELETE /natswarm/alerts/{id}' },
    request: { id },
    response: changed,
  },
  'alert.test': {
    ...common,
    summary: 'begin to send a test message; `alert.list` shows the result under the returned `ID`',
    http: { route: 'POST /natswarm/alerts/{id}/test' },
    request: { id },
    response: changed,
  },
  'alert.silence': {
    ...common,
    summary: 'send no new alerts for a while',
    http: { route: 'POST /natswarm/alerts/silence' },
    request: { seconds: needs(whole, 'up to 7 days; 0 ends the silence') },
    response: v.object({ Until: v.string() }),
  },
} satisfies Definitions;
