/** The part of `labelDescriptions` about the routes of the HTTPS proxy. */
export const httpDescriptions = {
  'natswarm.http.host': {
    value: 'hostnames, separated by commas',
    description: 'Routes [HTTPS](https.md) requests for these hostnames to the service.',
  },
  'natswarm.http.port': {
    value: 'default: [detected](https.md#ports)',
    description: 'Container port that gets the requests.',
  },
  'natswarm.http.path': {
    value: 'default `/`',
    description: 'Routes only this path and the paths below it.',
  },
  'natswarm.http.certificate': {
    value: 'secret name',
    description: 'Uses the certificate chain and key in this secret instead of ACME.',
  },
  'natswarm.http.expose': {
    value: 'ports, separated by commas',
    description: 'The TCP ports of the Compose field `expose`. `natswarm deploy` sets it.',
  },
  'natswarm.http.drain': {
    value: 'duration, up to `1h`',
    description:
      'How long a task may finish the proxy’s requests before it gets its stop signal. The default is `30s`.',
  },
  'natswarm.http.auth': {
    value: 'secret name, or `none`',
    description: 'Requires basic authentication with the users in this htpasswd file.',
  },
  'natswarm.http.allow': {
    value: 'addresses and CIDRs, or `all`',
    description: 'Responds with 403 to all other clients.',
  },
  'natswarm.http.redirect-from': {
    value: 'hostnames, separated by commas',
    description: 'Redirects these hostnames permanently to the first one of the route.',
  },
  'natswarm.http.hsts': {
    value: '`true` for a year, or a duration',
    description: 'Sends the header Strict-Transport-Security.',
  },
  'natswarm.http.compress': {
    value: '`true`',
    description: 'Compresses responses, except server-sent events.',
  },
  'natswarm.http.strip-prefix': {
    value: '`true`',
    description: 'Removes the path prefix from requests, and sends it in X-Forwarded-Prefix.',
  },
  'natswarm.http.scheme': {
    value: '`http` (default), `https` or `h2c`',
    description: 'Protocol of the container port. Its certificate is not verified.',
  },
  'natswarm.http.probe': {
    value: 'a path with an optional query, or `none`',
    description: 'What the probe requests from each task. The default is the route’s path.',
  },
  'natswarm.http.sticky': {
    value: '`true`',
    description: 'Keeps a browser on one task, with a cookie.',
  },
} as const;
