/**
 * Drops the second click of a double click if either is on an action. The first may have put another row, a
 * dialog or another page under the pointer, so the clicks are compared by their place, and not by their
 * element.
 */

/** Longer than the systems' own default of 500 ms, which `detail` follows. */
const WITHIN_MS = 800;
/** A finger is less exact than a mouse. */
const WITHIN_PIXELS = 16;
const ACTIONS = '[data-action], dialog button, .toast button';

const isAction = ({ target }: Event): boolean =>
  target instanceof Element && target.closest(ACTIONS) !== null;

export function dropDoubleClicks(): void {
  let first: { readonly click: MouseEvent; readonly isAction: boolean } | undefined;
  const onClick = (click: MouseEvent): void => {
    // Keys and scripts click without a place.
    if (click.detail === 0) return;
    const isSecond =
      first !== undefined &&
      (first.isAction || isAction(click)) &&
      (click.detail > 1 || click.timeStamp - first.click.timeStamp < WITHIN_MS) &&
      Math.hypot(click.clientX - first.click.clientX, click.clientY - first.click.clientY) < WITHIN_PIXELS;
    if (isSecond) {
      click.preventDefault();
      click.stopImmediatePropagation();
    } else first = { click, isAction: isAction(click) };
  };
  addEventListener('click', onClick, { capture: true });
  // A changed form may be sent again at once.
  addEventListener('input', () => (first = undefined), { capture: true });
}
