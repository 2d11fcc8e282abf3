//! Divides the server's connections between client addresses, so that Pods cannot lock the API server out.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;

use tokio_util::sync::CancellationToken;

/// Open connections, handshakes included: half of the usual limit of open files.
const CONNECTIONS: usize = 512;
/// Open connections of one address.
const CONNECTIONS_PER_PEER: usize = 256;

/// The open connections of each address, oldest first.
#[derive(Default)]
pub(super) struct Peers(HashMap<IpAddr, VecDeque<CancellationToken>>);

impl Peers {
    /// Admits a connection. When the server is full, the address with the most connections loses its oldest. The token
    /// asks the connection to close; cancel it when it has closed.
    pub(super) fn admit(&mut self, peer: IpAddr) -> Option<CancellationToken> {
        self.0.retain(|_, open| {
            open.retain(|it| !it.is_cancelled());
            !open.is_empty()
        });
        let own = self.0.get(&peer).map_or(0, VecDeque::len);
        if own >= CONNECTIONS_PER_PEER {
            return None;
        }
        if self.0.values().map(VecDeque::len).sum::<usize>() >= CONNECTIONS {
            self.0.values_mut().max_by_key(|it| it.len()).filter(|it| it.len() > own)?.pop_front()?.cancel();
        }
        let close = CancellationToken::new();
        self.0.entry(peer).or_default().push_back(close.clone());
        Some(close)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flooding_peers_are_bounded_and_never_displace_a_modest_one() {
        let (mut peers, address) = (Peers::default(), |last| IpAddr::from([10, 0, 0, last]));
        let mut connect = |last, count| Vec::from_iter((0..count).filter_map(|_| peers.admit(address(last))));
        let mut flood = connect(1, 1000);
        assert_eq!(flood.len(), CONNECTIONS_PER_PEER);
        (2..20).for_each(|last| flood.extend(connect(last, 300)));
        let api_server = connect(100, 10);
        (1..20).for_each(|last| flood.extend(connect(last, 300)));
        let open = |all: &[CancellationToken]| all.iter().filter(|it| !it.is_cancelled()).count();
        assert_eq!((open(&api_server), open(&flood)), (10, CONNECTIONS - 10));
    }
}
