import type { VNode } from 'preact';
import { isSignedIn } from '../api.ts';
import { CacheMaintenance } from '../components/stored.tsx';
import type { PageProps } from '../page.ts';
import { AddressPage } from './address/address-page.tsx';
import { Search } from './search.tsx';

export function Browse(props: PageProps): VNode {
  const { id, connection, isAdmin } = props;
  if (id) return <AddressPage {...props} />;
  return (
    <>
      <h1>Browse</h1>
      <p class="lead">
        {connection.ownHostname ? "Your company's own modules and providers, and everything" : 'Everything'} that this
        mirror has cached. Larder fetches other providers and modules when you first use them.
      </p>
      {connection.hasPrivateModules && !isSignedIn() && (
        <p class="notice">
          <a href={`#/sign-in/browse${location.hash.replace(/^[^?]*/, '')}`}>Sign in</a> to see your company's own
          modules and providers.
        </p>
      )}
      <Search {...props} />
      {isAdmin && <CacheMaintenance />}
    </>
  );
}
