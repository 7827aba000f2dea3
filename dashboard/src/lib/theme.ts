/** Light or dark: the system's preference, until the user chooses. */
import { Store } from './store.ts';

type Theme = 'light' | 'dark';

const KEY = 'baton-theme';
const system = matchMedia('(prefers-color-scheme: dark)');

function preferred(): Theme {
  const chosen = localStorage.getItem(KEY) ?? (system.matches ? 'dark' : 'light');
  return chosen === 'dark' ? 'dark' : 'light';
}

export const theme: Store<Theme> = new Store(preferred());

function apply(): void {
  document.documentElement.dataset['theme'] = preferred();
  theme.set(preferred());
}

export function toggleTheme(): void {
  localStorage.setItem(KEY, theme.value === 'dark' ? 'light' : 'dark');
  apply();
}

system.addEventListener('change', apply);
apply();
