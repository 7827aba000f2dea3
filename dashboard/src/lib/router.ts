/** The URL holds the whole state of a view. */
import { withQuery, type Query } from './api.ts';
import { Store, useStore } from './store.ts';

const BASE = '/dashboard/';

export interface Place {
  /** The segments of the path below /dashboard/. */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

function here(): Place {
  return {
    path: location.pathname.slice(BASE.length).split('/').filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(location.search)),
  };
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

const place = new Store(here());

export const usePlace = (): Place => useStore(place);

export const href = (path: readonly string[], query: Query = {}): string =>
  withQuery(BASE + path.map(encodeURIComponent).join('/'), query);

/** The current view with some parameters changed. */
export const hrefWith = (query: Query): string => href(place.value.path, { ...place.value.query, ...query });

/** Changes parameters without an entry in the history. */
export function setQuery(query: Query): void {
  history.replaceState(null, '', hrefWith(query));
  place.set(here());
}

addEventListener('popstate', () => place.set(here()));

addEventListener('click', (event) => {
  const link = event.target instanceof Element ? event.target.closest('a') : null;
  const isPlain = event.button === 0 && !(event.metaKey || event.ctrlKey || event.shiftKey || event.altKey);
  if (!isPlain || link?.getAttribute('href')?.startsWith(BASE) !== true) return;
  event.preventDefault();
  const before = place.value.path.slice(0, 2).join('/');
  history.pushState(null, '', link.href);
  place.set(here());
  if (before === place.value.path.slice(0, 2).join('/')) return;
  scrollTo(0, 0);
  document.querySelector('main')?.focus({ preventScroll: true });
});
