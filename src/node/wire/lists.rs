//! Encodes the commands that change lists of addresses.

use ipnet::IpNet;
use log_format::event::{Actor, AddressList, Text};
use log_format::time::Timestamp;
use projections::model::CommandBody;
use projections::protection::{Expiry, ListItem};

use super::proto::ListedNetwork_oneof_time as Time;
use super::{WireError, actor_bytes, address_bytes, decode_network, proto};

pub(super) fn list_message(
    list: AddressList,
    items: &[ListItem],
    by: &Actor,
) -> proto::ListNetworks {
    let listed = items.iter().map(
        |ListItem {
             network,
             expiry,
             note,
         }| {
            let mut listed = network_message(*network);
            listed.time = match expiry {
                Expiry::Never => None,
                Expiry::After(seconds) => Some(Time::seconds(*seconds)),
                Expiry::At(until) => Some(Time::until(until.nanos())),
            };
            listed.set_note(note.as_bytes().to_vec());
            listed
        },
    );
    let mut message = proto::ListNetworks::new();
    message.set_list(list_name(list));
    message.set_items(listed.collect());
    message.set_by(actor_bytes(by));
    message
}

pub(super) fn decode_list(message: &proto::ListNetworks) -> Result<CommandBody, WireError> {
    let item = |listed: &proto::ListedNetwork| {
        let expiry = match listed.time {
            None => Expiry::Never,
            Some(Time::seconds(seconds)) => Expiry::After(seconds),
            Some(Time::until(until)) => Expiry::At(Timestamp::from_nanos(until)),
        };
        let network = decode_network(listed.get_network(), listed.get_prefix_length())?;
        Ok(ListItem {
            network,
            expiry,
            note: Text::new(listed.get_note()),
        })
    };
    Ok(CommandBody::ListNetworks {
        list: list_of(message.get_list())?,
        items: message
            .get_items()
            .iter()
            .map(item)
            .collect::<Result<_, WireError>>()?,
    })
}

pub(super) fn delist_message(
    list: AddressList,
    networks: &[IpNet],
    by: &Actor,
) -> proto::DelistNetworks {
    let mut message = proto::DelistNetworks::new();
    message.set_list(list_name(list));
    message.set_networks(
        networks
            .iter()
            .map(|network| network_message(*network))
            .collect(),
    );
    message.set_by(actor_bytes(by));
    message
}

pub(super) fn unblock_all_message(networks: &[IpNet]) -> proto::UnblockAddresses {
    let mut message = proto::UnblockAddresses::new();
    message.set_networks(
        networks
            .iter()
            .map(|network| network_message(*network))
            .collect(),
    );
    message
}

pub(super) fn decode_unblock_all(
    message: &proto::UnblockAddresses,
) -> Result<CommandBody, WireError> {
    Ok(CommandBody::UnblockAddresses {
        networks: decode_networks(message.get_networks())?,
    })
}

pub(super) fn decode_delist(message: &proto::DelistNetworks) -> Result<CommandBody, WireError> {
    Ok(CommandBody::DelistNetworks {
        list: list_of(message.get_list())?,
        networks: decode_networks(message.get_networks())?,
    })
}

fn decode_networks(listed: &[proto::ListedNetwork]) -> Result<Vec<IpNet>, WireError> {
    listed
        .iter()
        .map(|listed| decode_network(listed.get_network(), listed.get_prefix_length()))
        .collect()
}

fn network_message(network: IpNet) -> proto::ListedNetwork {
    let mut message = proto::ListedNetwork::new();
    message.set_network(address_bytes(network.addr()));
    message.set_prefix_length(u32::from(network.prefix_len()));
    message
}

fn list_name(list: AddressList) -> proto::AddressList {
    match list {
        AddressList::Allow => proto::AddressList::ALLOW,
        AddressList::Deny => proto::AddressList::DENY,
    }
}

fn list_of(name: proto::AddressList) -> Result<AddressList, WireError> {
    match name {
        proto::AddressList::UNSAID => Err(WireError::Field("list")),
        proto::AddressList::ALLOW => Ok(AddressList::Allow),
        proto::AddressList::DENY => Ok(AddressList::Deny),
    }
}
