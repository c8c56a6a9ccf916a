//! Encodes a command with several parts.

use log_format::event::Actor;
use projections::model::{CommandBody, Part};
use protobuf::Message;

use super::{WireError, bytes_of, decode_body, fill_command, proto};

pub(super) fn encode(parts: &[Part], by: &Actor) -> proto::Together {
    let mut together = proto::Together::new();
    for Part { member, body } in parts {
        let mut command = proto::Command::new();
        fill_command(&mut command, body, by);
        let mut part = proto::Part::new();
        part.set_member(member.clone());
        part.set_command(bytes_of(&command));
        together.mut_parts().push(part);
    }
    together
}

pub(super) fn decode(together: &proto::Together) -> Result<CommandBody, WireError> {
    let parts = together
        .get_parts()
        .iter()
        .map(decode_part)
        .collect::<Result<_, _>>()?;
    Ok(CommandBody::Together(parts))
}

fn decode_part(message: &proto::Part) -> Result<Part, WireError> {
    let command = proto::Command::parse_from_bytes(message.get_command())?;
    // Nested parts are refused, since they would let a peer choose how deep this recursion goes.
    if command.has_together() {
        return Err(WireError::Field("part"));
    }
    let expected_version = command.get_expected_version();
    let body = command.body.ok_or(WireError::Field("part"))?;
    let (body, _) = decode_body(body, expected_version)?;
    Ok(Part {
        member: message.get_member().to_owned(),
        body,
    })
}

#[cfg(test)]
mod tests {
    use log_format::event::CustomerCreated;
    use projections::model::ComputeCommand;

    use super::*;

    #[test]
    fn parts_arrive_as_they_were_sent_unless_they_have_parts() {
        let created = CommandBody::account(CustomerCreated {
            customer: "acme".to_owned(),
        });
        let overbooking = CommandBody::compute(ComputeCommand::SetOverbooking { percent: 150 });
        let settings = CommandBody::ChangeSettings {
            expected_version: 4,
            changes: Vec::new(),
        };
        let server = Part {
            member: "server".to_owned(),
            body: overbooking,
        };
        let parts = vec![Part::from(created), server, Part::from(settings)];
        let arrived = decode(&encode(&parts, &Actor::System)).unwrap();
        assert_eq!(arrived, CommandBody::Together(parts));
        assert!(decode(&encode(&[Part::from(arrived)], &Actor::System)).is_err());
    }
}
