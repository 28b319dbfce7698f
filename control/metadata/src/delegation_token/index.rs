//! Finds tokens by what clients know of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{DelegationTokens, TokenDigest, TokenKey};
use crate::record::DelegationTokenRecord;

/// The digests of an image's tokens. The next look-up brings them up to date, so that a wrong HMAC costs the controller
/// little, however many tokens there are.
#[derive(Debug, Default)]
pub struct TokenIndex {
    seen: Arc<DelegationTokens>,
    /// Token ids by digest, for all tokens in `seen`.
    ids: BTreeMap<TokenDigest, String>,
}

impl TokenIndex {
    pub fn find<'a>(
        &mut self,
        key: &TokenKey,
        tokens: &'a Arc<DelegationTokens>,
        digest: TokenDigest,
    ) -> Option<&'a DelegationTokenRecord> {
        // Most lookups are renewals, each of which changes the tokens, and no digest changes its token.
        if let Some(token) = self.ids.get(&digest).and_then(|id| tokens.get(id)) {
            return Some(token);
        }
        if !Arc::ptr_eq(&self.seen, tokens) {
            self.ids.retain(|_, id| tokens.get(id).is_some());
            let new = tokens
                .iter()
                .filter(|token| self.seen.get(&token.token_id).is_none());
            let new = new.map(|token| (key.digest(&token.token_id), token.token_id.clone()));
            self.ids.extend(new);
            self.seen = Arc::clone(tokens);
        }
        tokens.get(self.ids.get(&digest)?)
    }
}
