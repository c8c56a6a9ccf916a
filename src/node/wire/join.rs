//! Messages between a joining host and the cluster.

use std::net::{IpAddr, SocketAddr};

use log_format::ids::{ClusterId, HostId, Level};
use log_format::wal::ConfState;
use protobuf::Message;

use super::{bytes_of, proto};

/// What a joining host says about itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinDetails {
    /// The host's name, as users will see it.
    pub name: String,
    /// The address at which peers reach the host.
    pub address: SocketAddr,
    /// The host's other addresses.
    pub own_addresses: Vec<IpAddr>,
    /// The level of events that the host can read.
    pub level: Level,
    /// Whether the host asks to be a witness, which only votes.
    pub is_witness: bool,
}

/// What an admitted host needs to know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinAnswer {
    pub cluster: ClusterId,
    /// The host's id, which never changes.
    pub host: HostId,
    /// The hosts of the cluster, including the new one, with name and address.
    pub members: Vec<(HostId, String, SocketAddr)>,
    /// The members before the first entry of the log.
    pub first_members: ConfState,
    /// Addresses that the cluster left out, because no request came from them.
    pub unproven: Vec<IpAddr>,
}

impl JoinDetails {
    pub fn encode(&self) -> Vec<u8> {
        let Self {
            name,
            address,
            own_addresses,
            level,
            is_witness,
        } = self;
        let mut message = proto::JoinDetails::new();
        match is_witness {
            true => message.set_witness_name(name.clone()),
            false => message.set_name(name.clone()),
        }
        message.set_level(level.get());
        message.set_address(address.to_string());
        message.set_own_addresses(own_addresses.iter().map(ToString::to_string).collect());
        bytes_of(&message)
    }

    /// `None` if the bytes are not a valid message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let message = proto::JoinDetails::parse_from_bytes(bytes).ok()?;
        let is_witness = !message.get_witness_name().is_empty();
        Some(Self {
            name: if is_witness {
                message.get_witness_name()
            } else {
                message.get_name()
            }
            .to_owned(),
            is_witness,
            level: Level::new(message.get_level()),
            address: message.get_address().parse().ok()?,
            own_addresses: message
                .get_own_addresses()
                .iter()
                .map(|text| text.parse().ok())
                .collect::<Option<_>>()?,
        })
    }
}

impl JoinAnswer {
    pub fn encode(&self) -> Vec<u8> {
        let Self {
            cluster,
            host,
            members,
            first_members,
            unproven,
        } = self;
        let ids = |hosts: &[HostId]| hosts.iter().map(|host| host.get()).collect::<Vec<_>>();
        let mut message = proto::JoinAnswer::new();
        message.set_cluster(cluster.get().to_vec());
        message.set_host(host.get());
        message.set_unproven(unproven.iter().map(ToString::to_string).collect());
        message.set_first_voters(ids(&first_members.voters));
        message.set_first_learners(ids(&first_members.learners));
        for (host, name, address) in members {
            let mut member = proto::JoinMember::new();
            member.set_host(host.get());
            member.set_name(name.clone());
            member.set_address(address.to_string());
            message.members.push(member);
        }
        bytes_of(&message)
    }

    /// `None` if the bytes are not a valid message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let message = proto::JoinAnswer::parse_from_bytes(bytes).ok()?;
        let hosts = |ids: &[u64]| ids.iter().copied().map(HostId::new).collect::<Vec<_>>();
        let member = |member: &proto::JoinMember| {
            let address = member.get_address().parse().ok()?;
            Some((
                HostId::new(member.get_host()),
                member.get_name().to_owned(),
                address,
            ))
        };
        Some(Self {
            cluster: ClusterId::new(message.get_cluster().try_into().ok()?),
            host: HostId::new(message.get_host()),
            unproven: message
                .get_unproven()
                .iter()
                .filter_map(|text| text.parse().ok())
                .collect(),
            members: message
                .get_members()
                .iter()
                .map(member)
                .collect::<Option<_>>()?,
            first_members: ConfState::new(
                hosts(message.get_first_voters()),
                hosts(message.get_first_learners()),
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_joiner_and_the_cluster_say_arrives_as_it_was_sent() {
        let address: SocketAddr = "[2001:db8::1]:7100".parse().unwrap();
        let name = "host4".to_owned();
        let details = JoinDetails {
            name: name.clone(),
            address,
            own_addresses: vec![address.ip()],
            level: Level::new(1),
            is_witness: false,
        };
        let witness = JoinDetails {
            is_witness: true,
            ..details.clone()
        };
        let for_older_leaders = proto::JoinDetails::parse_from_bytes(&witness.encode()).unwrap();
        assert_eq!(for_older_leaders.get_name(), "");
        assert_eq!(JoinDetails::decode(&witness.encode()), Some(witness));
        assert_eq!(JoinDetails::decode(&details.encode()), Some(details));
        let answer = JoinAnswer {
            cluster: ClusterId::new([7; 16]),
            host: HostId::new(4),
            unproven: vec![address.ip()],
            members: vec![(HostId::new(4), name, address)],
            first_members: ConfState::new([1, 2, 3].map(HostId::new), []),
        };
        assert_eq!(JoinAnswer::decode(&answer.encode()), Some(answer));
        assert_eq!(JoinDetails::decode(b"\xff"), None);
    }
}
