//! The request and response bodies about attacks, blocks, lists and their settings.

use api_types::List;
use api_types::protection::{
    AddressListPage, Attack, AttackSource, Backtested, BatchBlocked, BlockList, Blocked,
    BlockedCountry, CountryCount, CustomerCount, Endpoint, EndpointCount, Explanation, Feed,
    FirewallSettings, FirewallSettingsPatch, Geo, GeoChosen, Imported, PostBatch, PostFeed,
    PostListed, PostRemoved, PostSelfTest, PostUnblocked, PutEndpoint, PutListed, PutPreset,
    RateBucket, SelfTest, SettingsChanged, Standing, Unblocked,
};
use schemars::SchemaGenerator;

use super::AddSchema;

pub(super) const ANSWERS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<BlockList>,
    SchemaGenerator::subschema_for::<List<BlockedCountry>>,
    SchemaGenerator::subschema_for::<Blocked>,
    SchemaGenerator::subschema_for::<BatchBlocked>,
    SchemaGenerator::subschema_for::<Unblocked>,
    SchemaGenerator::subschema_for::<List<Attack>>,
    SchemaGenerator::subschema_for::<List<AttackSource>>,
    SchemaGenerator::subschema_for::<List<EndpointCount>>,
    SchemaGenerator::subschema_for::<List<CustomerCount>>,
    SchemaGenerator::subschema_for::<List<CountryCount>>,
    SchemaGenerator::subschema_for::<List<RateBucket>>,
    SchemaGenerator::subschema_for::<List<Endpoint>>,
    SchemaGenerator::subschema_for::<List<Standing>>,
    SchemaGenerator::subschema_for::<Explanation>,
    SchemaGenerator::subschema_for::<List<Feed>>,
    SchemaGenerator::subschema_for::<FirewallSettings>,
    SchemaGenerator::subschema_for::<SettingsChanged>,
    SchemaGenerator::subschema_for::<Backtested>,
    SchemaGenerator::subschema_for::<Geo>,
    SchemaGenerator::subschema_for::<GeoChosen>,
    SchemaGenerator::subschema_for::<AddressListPage>,
    SchemaGenerator::subschema_for::<Imported>,
    SchemaGenerator::subschema_for::<SelfTest>,
];

pub(super) const REQUESTS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<PostBatch>,
    SchemaGenerator::subschema_for::<PostUnblocked>,
    SchemaGenerator::subschema_for::<PutEndpoint>,
    SchemaGenerator::subschema_for::<PostFeed>,
    SchemaGenerator::subschema_for::<FirewallSettingsPatch>,
    SchemaGenerator::subschema_for::<PutPreset>,
    SchemaGenerator::subschema_for::<PostListed>,
    SchemaGenerator::subschema_for::<PostRemoved>,
    SchemaGenerator::subschema_for::<PutListed>,
    SchemaGenerator::subschema_for::<PostSelfTest>,
];
