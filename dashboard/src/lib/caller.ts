/** The caller's rights. The API enforces them; the page only disables the actions that would be refused. */
import { createContext, type Context } from 'preact';
import { useContext } from 'preact/hooks';
import type { api } from './api.ts';

export const Caller: Context<api.Token | undefined> = createContext<api.Token | undefined>(undefined);

export const useMayDeploy = (): boolean => useContext(Caller)?.role !== 'view';
