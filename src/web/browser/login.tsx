// Login form, or instructions for getting a secure connection.
import type { Session } from '../schemas.ts';
import { fieldsOf } from './forms.ts';
import { t } from './texts.ts';

export function Login({
  session,
  signIn,
}: {
  readonly session: Session;
  readonly signIn: (credentials: object) => void;
}) {
  const { maySignIn, takesPasswords, httpsPort } = session;
  const byPassword = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    signIn({ user: field('user'), password: field('password') });
  };
  return (
    <section aria-label={t('Log in')} class={maySignIn && takesPasswords ? 'by-password' : undefined}>
      <h2>{t('Log in')}</h2>
      <p class="hint">{t('Log in to see who sits where, to work with a class, or to control machines.')}</p>
      {!maySignIn && httpsPort !== undefined && (
        <a href={`https://${location.hostname}:${httpsPort}/`}>{t('Continue with HTTPS')}</a>
      )}
      {!maySignIn && httpsPort === undefined && (
        <p>
          On the server run <code>farm page open</code>. For other machines write <code>{'tls: {}'}</code> into
          farm.yaml, and restart <code>farm serve</code>.
        </p>
      )}
      {maySignIn && takesPasswords && (
        <form onSubmit={byPassword}>
          <input
            name="user"
            aria-label={t('Name')}
            placeholder={t('login name')}
            autocomplete="username"
            autocapitalize="off"
            required
          />
          <input
            name="password"
            aria-label={t('Password')}
            placeholder={t('password')}
            type="password"
            autocomplete="current-password"
            required
          />
          <button type="submit">{t('Log in')}</button>
        </form>
      )}
      {maySignIn && (
        <form onSubmit={(event) => signIn({ token: fieldsOf(event)('token') })}>
          <input
            name="token"
            aria-label="Token"
            placeholder={t('token from farm page token')}
            type="password"
            autocomplete="off"
            required
          />
          <button type="submit">{t('Use token')}</button>
        </form>
      )}
    </section>
  );
}
