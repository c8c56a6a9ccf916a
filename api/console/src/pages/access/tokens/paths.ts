/** The API's paths of tokens. A user's own are below /me, which needs no privilege. */

import type { User } from '../../../lib/dto';
import { sessions } from '../../../state/session.svelte';

const isOwn = (email: string) => email === sessions.me?.user?.email;

export const tokensPath = ({ id, email }: User) => (isOwn(email) ? '/me/tokens' : `/users/${id}/tokens`);
export const tokenPath = (owner: string, id: string) => `${isOwn(owner) ? '/me' : ''}/tokens/${id}`;
