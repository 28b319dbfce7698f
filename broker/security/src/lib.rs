//! The means by which a broker authenticates its peers: certificates, token issuers, Kerberos keys and the first user.
//! A connection uses them when it begins. Its requests are authorized by `node::access`.

pub mod first_user;
pub mod issuers;
pub mod kerberos;
pub mod listeners;
pub mod tls;
