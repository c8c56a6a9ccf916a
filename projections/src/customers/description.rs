//! What the provider writes about a customer: a display name, a contact and a note.

use log_format::event::{CustomerDescribed, Privilege};

use super::command::DescriptionChange;
use super::kept::KeptCustomer;
use super::{Customers, Fold, Rules};
use crate::access::Accounts;
use crate::common::{Forgotten, Refused, is_visible_line};
use crate::inventory::Decided;

/// The maximum length of a display name, in characters.
const MAX_DISPLAY_NAME: usize = 100;

const MAX_CONTACT: usize = 200;

const MAX_NOTE: usize = 2_000;

impl DescriptionChange {
    /// Refuses a text that is too long, or that has characters which could deceive a reader.
    pub fn check(&self) -> Result<(), Refused> {
        let lines = [
            (
                "display_name",
                &self.display_name,
                MAX_DISPLAY_NAME,
                "City Bank",
            ),
            (
                "contact",
                &self.contact,
                MAX_CONTACT,
                "Ana Ruiz, ana@example.net",
            ),
        ];
        for (field, text, max_characters, example) in lines {
            if let Some(text) = text
                .as_ref()
                .filter(|text| max_characters < text.chars().count() || !is_visible_line(text))
            {
                let advice = format!(
                    "is not one line of up to {max_characters} visible characters, such as '{example}'"
                );
                return Err(Refused::invalid(field, text, advice));
            }
        }
        let is_invalid = |note: &&String| {
            note.chars().count() > MAX_NOTE || !note.split('\n').all(is_visible_line)
        };
        self.note
            .as_ref()
            .filter(is_invalid)
            .map_or(Ok(()), |note| {
                Err(Refused::invalid(
                    "note",
                    note,
                    format!("is not a text of up to {MAX_NOTE} visible characters"),
                ))
            })
    }
}

impl<'a> Customers<'a> {
    pub fn description_of(self, customer: &str) -> Option<&'a CustomerDescribed> {
        self.state.descriptions.get(customer)
    }

    /// The descriptions of the customers that are not being removed.
    pub(crate) fn descriptions(self) -> impl Iterator<Item = &'a CustomerDescribed> {
        self.state
            .descriptions
            .values()
            .filter(|customer_described| {
                !self.state.removals.contains(&customer_described.customer)
            })
    }
}

impl Fold<'_> {
    /// Removes from a historical state the contacts and notes of customers that were removed since.
    pub(crate) fn forget_contacts(&mut self, accounts: &Accounts, present: &Forgotten) {
        let is_removed =
            |name: &String| present.customers.get(name) != Some(&accounts.customer_since(name));
        let of_removed_customers = self
            .state
            .descriptions
            .values_mut()
            .filter(|customer_described| is_removed(&customer_described.customer));
        let kept = self
            .state
            .kept
            .customers
            .iter_mut()
            .filter(|customer| !present.kept.contains(&customer.removed_at));
        for customer_described in
            of_removed_customers.chain(kept.filter_map(KeptCustomer::description_mut))
        {
            (customer_described.contact, customer_described.note) = Default::default();
        }
    }

    pub(crate) fn apply_description(&mut self, new: &CustomerDescribed) {
        if !new.is_masked() {
            self.state
                .descriptions
                .insert(new.customer.clone(), new.clone());
        }
    }
}

impl Rules<'_> {
    pub(crate) fn set_description(self, customer: String, change: DescriptionChange) -> Decided {
        self.base.rights.require(Privilege::CustomerEdit)?;
        self.require_customer(&customer, Privilege::CustomerEdit)?;
        change.check()?;
        let before = self
            .customers()
            .description_of(&customer)
            .cloned()
            .unwrap_or_default();
        let before = CustomerDescribed { customer, ..before };
        let after = CustomerDescribed {
            customer: before.customer.clone(),
            display_name: change
                .display_name
                .unwrap_or_else(|| before.display_name.clone()),
            contact: change.contact.unwrap_or_else(|| before.contact.clone()),
            note: change.note.unwrap_or_else(|| before.note.clone()),
        };
        Ok(Vec::from_iter((after != before).then(|| after.into())))
    }
}
