//! The clients that are connected to the brokers.

use net::activity::{self, Question};
use net::client_list::{ClientList, Selection};

use crate::{AskError, Cluster};

#[derive(Debug)]
pub struct Clients {
    pub list: ClientList,
    /// Brokers that gave no list, with the reason.
    pub missing: Vec<(i32, AskError)>,
}

impl Cluster {
    /// The clients of all live brokers, or of `only` one. Needs DESCRIBE on the cluster. Fails only if no broker answers.
    #[reactor::boxed(?Send)]
    pub async fn clients(&self, only: Option<i32>, selection: &Selection) -> Result<Clients, AskError> {
        let question = Question::Clients {
            selection: selection.for_broker(),
        };
        let decode = |_, answer: &[u8]| activity::decode::<ClientList>(answer);
        let (parts, missing) = self.ask_each(only, "its clients", &question, &decode).await?;
        let mut list = ClientList::default();
        for part in parts {
            list.rows.extend(part.rows);
            list.omitted_count = list.omitted_count.saturating_add(part.omitted_count);
            list.internal_count = list.internal_count.saturating_add(part.internal_count);
        }
        selection.reduce(&mut list);
        Ok(Clients { list, missing })
    }
}
