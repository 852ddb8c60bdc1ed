//! `DescribeClientQuotas` (key 48, KIP-546).

use kraftig_spec::controller::{
    self, DescribedQuotas, Image, QuotaFilter, QuotaFilterComponent, record::QuotaValue,
};
use kraftig_wire::Str;
use kraftig_wire::messages::describe_client_quotas_request::{
    ComponentData, DescribeClientQuotasRequest,
};
use kraftig_wire::messages::describe_client_quotas_response::{
    DescribeClientQuotasResponse, EntityData, EntryData, ValueData,
};

/// Returns the requested entities and their quotas.
pub fn handle(
    image: &Image,
    request: &DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let component = |component: &ComponentData| QuotaFilterComponent {
        entity_type: component.entity_type.to_string(),
        match_type: component.match_type,
        name: component.r#match.as_ref().map(Str::to_string),
    };
    let components = request.components.iter().map(component).collect();
    let filter = QuotaFilter { components, strict: request.strict };
    match controller::describe_client_quotas(image, &filter) {
        Ok(found) => DescribeClientQuotasResponse {
            entries: Some(found.into_iter().map(entry).collect()),
            ..DescribeClientQuotasResponse::default()
        },
        Err(error) => DescribeClientQuotasResponse {
            error_code: error.code.code(),
            error_message: error.message.map(Str::from),
            entries: None,
            ..DescribeClientQuotasResponse::default()
        },
    }
}

fn entry((entity, quotas): DescribedQuotas<'_>) -> EntryData {
    let part = |(entity_type, name): (&String, &Option<String>)| EntityData {
        entity_type: Str::from(entity_type),
        entity_name: name.as_ref().map(Str::from),
    };
    let quota = |(key, QuotaValue(value)): (&std::sync::Arc<str>, &QuotaValue)| ValueData {
        key: Str::from(key.as_ref()),
        value: *value,
    };
    EntryData {
        entity: entity.iter().map(part).collect(),
        values: quotas.iter().map(quota).collect(),
    }
}
