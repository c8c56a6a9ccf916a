//! The secret of a mail account at Google: a JSON file as Google writes it.

use serde::Deserialize;

/// The members of the file that are needed to get an access token. The file's `token_uri` is
/// ignored: the settings name the endpoint, so that the audit log shows it.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum GoogleSecret {
    /// A service account of Google Workspace, with domain-wide delegation.
    ServiceAccount {
        /// The service account's address.
        client_email: String,
        /// The service account's RSA key, as PEM.
        private_key: String,
    },
    /// A user who has consented to a client.
    AuthorizedUser {
        client_id: String,
        client_secret: String,
        /// The token that Google issued for that consent.
        refresh_token: String,
    },
}

impl GoogleSecret {
    /// Reads the file's text. The error quotes none of it.
    pub fn read(text: &str) -> Result<Self, &'static str> {
        serde_json::from_str(&user_text::decode(text.as_bytes()).text).map_err(|_| {
            "it is not Google's JSON file with \"type\": \"service_account\", client_email and private_key, \
             or with \"type\": \"authorized_user\", client_id, client_secret and refresh_token"
        })
    }
}
