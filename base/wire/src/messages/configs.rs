//! Requests that read and change properties.

use super::row::apis;

apis! {
    32, 1..=4, flexible 4: library DescribeConfigsRequest {
        Resources: [{ ResourceType: I8, ResourceName: String, ConfigurationKeys: [String] [null] }],
        IncludeSynonyms: I8,
        IncludeDocumentation: I8 [since 3],
    } => library DescribeConfigsResponse;
    33, 0..=2, flexible 2: library AlterConfigsRequest {
        Resources: [{
            ResourceType: I8,
            ResourceName: String,
            Configs: [{ Name: String, Value: String [null] }],
        }],
        ValidateOnly: I8,
    } => library AlterConfigsResponse;
    44, 0..=1, flexible 1: library IncrementalAlterConfigsRequest {
        Resources: [{
            ResourceType: I8,
            ResourceName: String,
            Configs: [{ Name: String, ConfigOperation: I8, Value: String [null] }],
        }],
        ValidateOnly: I8,
    } => library IncrementalAlterConfigsResponse;
    74, 0..=1, flexible 0: library ListConfigResourcesRequest { ResourceTypes: [I8] [since 1] }
        => library ListConfigResourcesResponse;
}
