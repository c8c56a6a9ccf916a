//! The schemas that come from Rust types, in the form of those that are kept by hand.

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Value, json};

use super::Object;
use crate::dto::alert::Alert;
use crate::dto::compute::{
    ClusterCapacity, Dataset, DatasetWritten, Holding, HoldingAdopted, HostLoad, HostServers, HostStorage,
    HostTasksStarted, Image, LinkMeasured, PartitionQuotas, PhoneList, Point, PoolAdoption, Run, RunStarted,
    RunWithTasks, Schedule, Site, SiteInvitation, SitePoints, SiteRemoval, SiteTasksStarted, TemplateList,
    Vps, VpsCreated, VpsHistory, VpsNetwork, VpsTask, VpsTaskStarted, VpsWithUsage,
};
use crate::dto::page::List;
use crate::routes::COMPUTE_BODIES;

/// Adds the schema of one type, and those of its members.
type AddSchema = fn(&mut SchemaGenerator) -> Schema;

/// The types of whole answers.
const ANSWERS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<List<Vps>>,
    SchemaGenerator::subschema_for::<VpsWithUsage>,
    SchemaGenerator::subschema_for::<List<VpsTask>>,
    SchemaGenerator::subschema_for::<VpsTaskStarted>,
    SchemaGenerator::subschema_for::<VpsCreated>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionAdded>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionChanged>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionAddress>,
    SchemaGenerator::subschema_for::<List<crate::dto::compute::PartitionBlock>>,
    SchemaGenerator::subschema_for::<List<crate::dto::compute::PartitionListEntry>>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionCountries>,
    SchemaGenerator::subschema_for::<crate::dto::compute::MonthUsage>,
    SchemaGenerator::subschema_for::<List<Image>>,
    SchemaGenerator::subschema_for::<List<Point>>,
    SchemaGenerator::subschema_for::<List<HostStorage>>,
    SchemaGenerator::subschema_for::<TemplateList>,
    SchemaGenerator::subschema_for::<List<VpsNetwork>>,
    SchemaGenerator::subschema_for::<List<Schedule>>,
    SchemaGenerator::subschema_for::<List<Run>>,
    SchemaGenerator::subschema_for::<RunWithTasks>,
    SchemaGenerator::subschema_for::<RunStarted>,
    SchemaGenerator::subschema_for::<LinkMeasured>,
    SchemaGenerator::subschema_for::<List<Dataset>>,
    SchemaGenerator::subschema_for::<PartitionQuotas>,
    SchemaGenerator::subschema_for::<ClusterCapacity>,
    SchemaGenerator::subschema_for::<List<Alert>>,
    SchemaGenerator::subschema_for::<PhoneList>,
    SchemaGenerator::subschema_for::<VpsHistory>,
    SchemaGenerator::subschema_for::<HostLoad>,
    SchemaGenerator::subschema_for::<HostServers>,
    SchemaGenerator::subschema_for::<HostTasksStarted>,
    SchemaGenerator::subschema_for::<DatasetWritten>,
    SchemaGenerator::subschema_for::<PoolAdoption>,
    SchemaGenerator::subschema_for::<List<Holding>>,
    SchemaGenerator::subschema_for::<HoldingAdopted>,
    SchemaGenerator::subschema_for::<List<Site>>,
    SchemaGenerator::subschema_for::<SitePoints>,
    SchemaGenerator::subschema_for::<SiteInvitation>,
    SchemaGenerator::subschema_for::<SiteRemoval>,
    SchemaGenerator::subschema_for::<SiteTasksStarted>,
];

/// An answer has all its members, also those that are null. A request may leave members out.
pub(super) fn schemas() -> impl Iterator<Item = (String, Value)> {
    let mut settings = SchemaSettings::draft2020_12().with_transform(RecursiveTransform(restyle));
    settings.definitions_path = "/components/schemas".into();
    let answers = definitions(settings.clone().for_serialize(), ANSWERS);
    answers.into_iter().chain(definitions(settings.for_deserialize(), COMPUTE_BODIES))
}

fn definitions(settings: SchemaSettings, types: &[AddSchema]) -> Object {
    let mut generator = settings.into_generator();
    for add in types {
        add(&mut generator);
    }
    generator.take_definitions(true)
}

fn restyle(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else { return };
    let types = schema.get("type").cloned().unwrap_or_default();
    let is = |name: &str| types == name || types.as_array().is_some_and(|all| all.contains(&json!(name)));
    // Defaults only help a client to read an older host's answer, and openapi-typescript would make
    // each member with a default required in a request.
    schema.shift_remove("default");
    // The width of a Rust number is no promise of the API.
    if is("integer") {
        schema.insert("format".to_owned(), json!("int64"));
        schema.shift_remove("maximum");
    } else if is("number") {
        schema.shift_remove("format");
    }
    if let Some(Value::Array(values)) = schema.get_mut("enum").filter(|_| is("null")) {
        values.push(Value::Null);
    }
    if let Some(choices) = schema.shift_remove("anyOf") {
        schema.insert("oneOf".to_owned(), choices);
    }
    if schema.contains_key("properties") {
        schema.insert("additionalProperties".to_owned(), json!(false));
    }
    if let Some(Value::String(text)) = schema.shift_remove("description") {
        schema.insert("description".to_owned(), text.replace('\n', " ").into());
    }
}
