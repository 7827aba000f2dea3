/**
 * Scroll positions. A view loads its data after a navigation, so the browser would restore them too early.
 */

/** The parts of a page that scroll on their own. */
const BOXES = '.scroll, .logs, .events';
const RESTORE_MS = 10_000;
/** Cards without a loading state may still appear within this time. */
const SETTLE_MS = 300;
const USER_INPUT = ['wheel', 'pointerdown', 'keydown'];

export interface Positions {
  readonly page: number;
  readonly boxes: readonly number[];
}

let restoring = new AbortController();
let anchor: { readonly element: Element; top: number } | undefined;

const topOf = (element: Element): number => element.getBoundingClientRect().top;

/** Call this when the user leaves a view. */
export function leavePositions(): Positions {
  restoring.abort();
  anchor = undefined;
  return { page: scrollY, boxes: Array.from(document.querySelectorAll(BOXES), ({ scrollTop }) => scrollTop) };
}

/** Scrolls in every frame, until the view has loaded or the user acts. */
export function restorePositions({ page, boxes }: Positions): void {
  const { signal } = (restoring = new AbortController());
  for (const type of USER_INPUT) addEventListener(type, () => restoring.abort(), { signal, passive: true });
  const beganMs = performance.now();
  let loadingMs = beganMs;
  const step = (nowMs: number): void => {
    if (signal.aborted) return;
    scrollTo(0, page);
    for (const [at, box] of document.querySelectorAll(BOXES).entries()) box.scrollTop = boxes[at] ?? 0;
    if (document.querySelector('.loading') !== null || Math.abs(scrollY - page) > 1) loadingMs = nowMs;
    if (nowMs - loadingMs > SETTLE_MS || nowMs - beganMs > RESTORE_MS) restoring.abort();
    else requestAnimationFrame(step);
  };
  requestAnimationFrame(step);
}

/** Scrolls to the element, unless all of it is in view, or it begins in the upper half. */
export function reveal(element: Element): void {
  if (!restoring.signal.aborted) return;
  const { top, bottom } = element.getBoundingClientRect();
  const style = getComputedStyle(document.documentElement);
  const from = Number.parseFloat(style.scrollPaddingTop);
  const to = innerHeight - Number.parseFloat(style.scrollPaddingBottom);
  if (top >= from && (bottom <= to || top < to / 2)) return;
  anchor = undefined;
  element.scrollIntoView();
}

/** Keeps the element at its place on the screen while the content above it grows or shrinks. */
export function anchorAt(element: Element | null): void {
  anchor = element === null ? undefined : { element, top: topOf(element) };
}

history.scrollRestoration = 'manual';
restoring.abort();
addEventListener('scroll', () => anchorAt(anchor?.element ?? null), { capture: true, passive: true });
new ResizeObserver(() => {
  if (anchor?.element.isConnected !== true) return;
  scrollBy(0, topOf(anchor.element) - anchor.top);
  anchor.top = topOf(anchor.element);
}).observe(document.body);
