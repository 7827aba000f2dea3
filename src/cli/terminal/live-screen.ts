/**
 * A full-screen view on the terminal's alternate screen. The sequences are xterm's
 * (https://invisible-island.net/xterm/ctlseqs/ctlseqs.html).
 */
import { isatty } from 'node:tty';

export const STYLES = { good: '1;32', warning: '1;33', bad: '1;31', bold: '1', dim: '2' } as const;

const CSI = '\u001b[';
const ENTER = `${CSI}?1049h${CSI}?25l`;
const LEAVE = `${CSI}?25h${CSI}?1049l`;
/** In raw mode Ctrl-C and Ctrl-D are input. */
const QUIT_KEYS = ['q', 'Q', '\u0003', '\u0004'];

export interface LiveScreen {
  size(): { readonly columns: number; readonly rows: number };
  /** Cuts a line of printable text to the screen's width, and styles it. */
  line(text: string, style?: keyof typeof STYLES): string;
  /** @param frame is called again when the window is resized */
  draw(frame: () => readonly string[]): void;
  /** Restores the terminal. */
  close(): void;
}

export function openScreen(onQuit: () => void): LiveScreen {
  const { stdin, stdout } = process;
  const size: LiveScreen['size'] = () => ({ columns: stdout.columns || 100, rows: stdout.rows || 24 });
  let shown = (): readonly string[] => [];
  const redraw = (): void => {
    const lines = shown().slice(0, size().rows);
    stdout.write(`${CSI}H${lines.join(`${CSI}K\r\n`)}${CSI}J`);
  };
  const onKeys = (keys: Buffer): void => {
    if (QUIT_KEYS.some((key) => keys.includes(key))) onQuit();
  };
  const hasKeys = isatty(0);
  if (hasKeys) stdin.setRawMode(true).on('data', onKeys);
  stdout.on('resize', redraw).write(ENTER);
  return {
    size,
    line(text, style) {
      // Erasing after a full line would remove its last character.
      const cut = text.slice(0, size().columns - 1);
      return style !== undefined && stdout.hasColors() ? `${CSI}${STYLES[style]}m${cut}${CSI}0m` : cut;
    },
    draw(frame) {
      shown = frame;
      redraw();
    },
    close() {
      if (hasKeys) stdin.setRawMode(false).off('data', onKeys).pause();
      stdout.off('resize', redraw).write(LEAVE);
    },
  };
}
