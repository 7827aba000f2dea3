# Add this to /etc/baton/settings.yaml on every host, and run: baton host reload
data-plane:
  # HAProxy takes the ports 443 and 80.
  public: { httpsPort: 9443, httpPort: 9080, advertiseHttpsPort: 443, advertiseHttpPort: 80 }
  # The hosts that run HAProxy.
  trustedProxies: [192.0.2.1, 192.0.2.2, 192.0.2.3]
  proxyProtocol: true
worker:
  # Functions call the cluster's domains through HAProxy, also on their own host.
  publicPorts: [443, 80]
