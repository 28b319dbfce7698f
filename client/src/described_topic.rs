//! Topics with their configs.

use crate::{AskError, Cluster, Resource, Topic};

#[derive(Debug, Clone)]
pub struct DescribedTopic {
    pub topic: Topic,
    /// The configs that are set on the topic itself, by name.
    pub configs: Vec<(String, String)>,
    /// The value in effect, wherever it is set.
    pub min_insync_replicas: usize,
}

impl Cluster {
    /// Topics by name, `None` for all.
    pub async fn describe_topics(&self, names: Option<&[&str]>) -> Result<Vec<DescribedTopic>, AskError> {
        let topics = self.topics(names).await?;
        let mut described = Vec::new();
        for topic in topics {
            let configs = self.configs(&Resource::Topic(topic.name.clone())).await?;
            let min_insync_replicas = configs
                .iter()
                .find(|config| config.name == "min.insync.replicas")
                .and_then(|config| config.value.as_ref()?.parse().ok())
                .unwrap_or(1);
            let configs = configs
                .into_iter()
                .filter(|config| config.is_of_resource())
                .map(|config| (config.name, config.value.unwrap_or_default()))
                .collect();
            described.push(DescribedTopic {
                topic,
                configs,
                min_insync_replicas,
            });
        }
        Ok(described)
    }
}
