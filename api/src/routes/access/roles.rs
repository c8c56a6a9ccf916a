//! Roles, and why a user may do something.

use std::collections::BTreeMap;

use api_types::access::{self, AccessExplained, PostRole, PutRole, Written};
use api_types::routes::{self, ExplainAccessQuery, JsonBody, UrlQuery};
use http::StatusCode;
use log_format::event::{Privilege, Role, RoleDefined, RoleRemoved};
use projections::access::{AccessQuestion, Accounts, GLOBAL_ROLES, Rights, SYSTEM, is_built_in};
use projections::common::{Refused, normalise_name};
use projections::model::CommandBody;

use super::users::read_present;
use crate::dto::access_step::access_explanation;
use crate::dto::page::List;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_ROLES, list),
    bind!(routes::ADD_ROLE, add),
    bind!(routes::SHOW_ROLE, show),
    bind!(routes::CHANGE_ROLE, change),
    bind!(routes::REMOVE_ROLE, remove),
    bind!(routes::EXPLAIN_ACCESS, explain),
];

/// The roles that a caller sees.
fn visible_roles(accounts: &Accounts, rights: &Rights) -> Vec<access::Role> {
    let mut holders = BTreeMap::<&String, usize>::new();
    for user in accounts.users().filter(|user| rights.may_see_user(user)) {
        *holders.entry(&user.profile.role).or_default() += 1;
    }
    let to_response = |Role {
                           name,
                           customer,
                           privileges,
                           needs_second_factor,
                       }| access::Role {
        built_in: is_built_in(&name),
        global: GLOBAL_ROLES.contains(&name.as_str()),
        users: holders.get(&name).copied().unwrap_or_default(),
        name,
        customer,
        privileges: privileges.into_iter().map(access::Privilege).collect(),
        needs_second_factor,
    };
    accounts
        .roles()
        .filter(|role| rights.may_see_role(role))
        .cloned()
        .map(to_response)
        .collect()
}

async fn list(mut call: Call) -> Result<Reply<List<access::Role>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let now = context.now();
    context.json(
        &context.view(|views| {
            List::whole(visible_roles(&views.accounts, rights), views.applied(), now)
        }),
    )
}

async fn show(mut call: Call) -> Result<Reply<access::Role>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let name = normalise_name(call.path_value("role"));
    let found = context
        .view(|views| visible_roles(&views.accounts, rights))
        .into_iter()
        .find(|role| role.name == name);
    context.json(&found.ok_or(Refused::NotFound("role", name))?)
}

fn privilege_names(privileges: Vec<access::Privilege>) -> Vec<String> {
    privileges
        .into_iter()
        .map(|privilege| privilege.0)
        .collect()
}

async fn add(mut call: Call, body: JsonBody<PostRole>) -> Result<Reply<Written>, ApiError> {
    let PostRole {
        name,
        customer,
        privileges,
        needs_second_factor,
    } = call.json(body).await?;
    let name = normalise_name(&name);
    let customer = normalise_name(customer.as_deref().unwrap_or(SYSTEM));
    let defined = RoleDefined {
        role: Role {
            name,
            customer,
            privileges: privilege_names(privileges),
            needs_second_factor,
        },
        before: None,
    };
    respond::written(
        StatusCode::CREATED,
        call.submit(CommandBody::account(defined)).await?,
    )
}

async fn change(mut call: Call, body: JsonBody<PutRole>) -> Result<Reply<Written>, ApiError> {
    let PutRole {
        privileges,
        needs_second_factor,
    } = call.json(body).await?;
    let before = call.path_role()?;
    let needs_second_factor = needs_second_factor.unwrap_or(before.needs_second_factor);
    let defined = RoleDefined {
        role: Role {
            privileges: privilege_names(privileges),
            needs_second_factor,
            ..before.clone()
        },
        before: Some(before),
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(defined)).await?,
    )
}

async fn remove(call: Call) -> Result<Reply<Written>, ApiError> {
    let removed = RoleRemoved {
        role: call.path_role()?,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::account(removed)).await?,
    )
}

async fn explain(
    mut call: Call,
    query: UrlQuery<ExplainAccessQuery>,
) -> Result<Reply<AccessExplained>, ApiError> {
    let context = read_present(&mut call).await?;
    let ExplainAccessQuery {
        user,
        action,
        target,
        token,
    } = call.query(query)?;
    let user = call.find_user(&user)?;
    let rights = call.rights()?;
    let now = context.now();
    if rights.user != Some(user.id) {
        rights.require(Privilege::UserRead)?;
    }
    let privilege = Privilege::from_name(&action).ok_or_else(|| {
        let known = Privilege::ALL.map(Privilege::name).join(", ");
        ApiError::invalid_parameter(
            "action",
            format!(
                "'{}' is not a privilege; use one of {known}",
                action.escape_debug()
            ),
        )
    })?;
    let customer = normalise_name(target.as_deref().unwrap_or(SYSTEM));
    if customer != SYSTEM
        && !(rights.has_access_to(&customer)
            && context.view(|views| views.accounts.has_customer(&customer)))
    {
        return Err(Refused::NotFound("customer", customer).into());
    }
    let token = token
        .map(|id| call.find_token(&id, Some(&user)))
        .transpose()?
        .map(|(token, _)| token);
    let question = AccessQuestion {
        user: &user,
        token: token.as_ref(),
        privilege,
        customer: &customer,
    };
    let findings = context.view(|views| views.accounts.explain(question, now));
    context.json(&access_explanation(question, &findings))
}
