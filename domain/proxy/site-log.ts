import { limits } from '../common/limits.ts';
import type { FrontSettings, Site } from '../model/proxy.ts';
import { sameData } from '../common/same-data.ts';

export interface SitePage {
  /** The version of the last change in this page. */
  readonly version: number;
  readonly changed: readonly Site[];
  /** All hostnames, on the last page only. */
  readonly hosts?: readonly string[];
}

/** Numbers the changes of sites, so that proxies fetch only those that they lack. It keeps one entry for each site. */
export class SiteLog {
  /** The sites by hostname, in the order of their versions. */
  readonly #entries = new Map<string, { readonly site: Site; readonly version: number }>();
  #version = 1;
  /** The settings for load balancers in front of the proxy, which apply to all sites. */
  #front: FrontSettings = { trusted: [] };

  get front(): FrontSettings {
    return this.#front;
  }

  update(sites: readonly Site[], front = this.#front): void {
    const removed = new Set(this.#entries.keys());
    for (const site of sites) {
      removed.delete(site.host);
      if (sameData(site, this.#entries.get(site.host)?.site)) continue;
      this.#entries.delete(site.host);
      this.#entries.set(site.host, { site, version: ++this.#version });
    }
    for (const host of removed) this.#entries.delete(host);
    // Removals and new settings have no entry, but need a new version so that proxies fetch a page.
    this.#version += removed.size + Number(!sameData(front, this.#front));
    this.#front = front;
  }

  /** Returns the next page of sites that have changed since the `known` version, or undefined if nothing has changed. */
  pageAfter(known: number): SitePage | undefined {
    if (known === this.#version) return undefined;
    const changed: Site[] = [];
    let bytes = 0;
    for (const { site, version } of this.#entries.values()) {
      if (version <= known) continue;
      if (bytes > limits.sitePageBytes) return { version: version - 1, changed };
      changed.push(site);
      bytes += JSON.stringify(site).length;
    }
    return { version: this.#version, changed, hosts: [...this.#entries.keys()] };
  }
}

/** How long a proxy keeps the routes and the certificate of a hostname that has lost its service, ms. */
const graceMs = { routes: 2_000, certificate: 60_000 } as const;

/**
 * Keeps removed sites in a proxy for a grace period.
 * A deploy that moves a domain may remove its route before it adds the new one, and visitors should not notice that.
 */
export class RemovedSites {
  readonly #sites = new Map<string, { readonly site: Site; readonly at: number }>();

  /** Remembers the sites of `before` whose hostnames are not among the present `hosts`. */
  note(before: Iterable<Site>, hosts: ReadonlySet<string>, now: number): void {
    // The digest is dropped, so that a removed site is not checked.
    for (const { digest: _, ...site } of before) this.#sites.set(site.host, { site, at: now });
    for (const host of hosts) this.#sites.delete(host);
  }

  /** Returns the removed sites that are still served at this time, and forgets expired ones. */
  at(now: number): readonly Site[] {
    for (const [host, { at }] of this.#sites)
      if (now - at >= graceMs.certificate || this.#sites.size > limits.routesMax)
        this.#sites.delete(host);
    return Array.from(this.#sites.values(), ({ site, at }) =>
      now - at < graceMs.routes ? site : { ...site, routes: [] },
    );
  }
}
