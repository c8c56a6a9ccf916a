//! `#[derive(ListFields)]` for the events of `log-format`. Its `event/fields.rs` has the trait, and
//! describes the attributes.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Data, DeriveInput, Error, Field, Ident, LitStr, Path, parse_macro_input};

/// Lists the fields of a struct in their order.
#[proc_macro_derive(ListFields, attributes(field))]
pub fn derive_list_fields(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    implement(&input)
        .unwrap_or_else(Error::into_compile_error)
        .into()
}

fn implement(input: &DeriveInput) -> syn::Result<TokenStream> {
    let name = &input.ident;
    let Data::Struct(data) = &input.data else {
        return Err(Error::new_spanned(name, "an enum lists its fields by hand"));
    };
    let mut listed = Vec::new();
    for field in &data.fields {
        listed.push(ListedField::parse(field)?);
    }
    listed.sort_by_key(|field| field.is_last);
    let statements = listed.iter().map(ListedField::statement);
    Ok(quote! {
        impl crate::event::ListFields for #name {
            fn list_fields(&self, out: &mut crate::event::Fields) {
                #(#statements)*
            }
        }
    })
}

/// A field, and what its attributes say.
struct ListedField {
    member: Ident,
    shown_name: String,
    rendering: Rendering,
    is_last: bool,
}

enum Rendering {
    ByType,
    Skipped,
    /// A function of `event/fields.rs`, which gets the field's name.
    Common(Ident),
    /// A function beside the struct, which chooses the names itself.
    Own(Path),
}

impl ListedField {
    fn parse(field: &Field) -> syn::Result<Self> {
        let Some(member) = &field.ident else {
            return Err(Error::new_spanned(field, "a listed field needs a name"));
        };
        let mut listed = Self {
            member: member.clone(),
            shown_name: member.to_string(),
            rendering: Rendering::ByType,
            is_last: false,
        };
        for attribute in &field.attrs {
            if attribute.path().is_ident("field") {
                attribute.parse_nested_meta(|option| listed.apply(&option))?;
            }
        }
        Ok(listed)
    }

    fn apply(&mut self, option: &syn::meta::ParseNestedMeta<'_>) -> syn::Result<()> {
        let word = option.path.require_ident()?;
        match word.to_string().as_str() {
            "name" => self.shown_name = option.value()?.parse::<LitStr>()?.value(),
            "last" => self.is_last = true,
            "skip" => self.rendering = Rendering::Skipped,
            "with" => self.rendering = Rendering::Own(option.value()?.parse()?),
            _ => self.rendering = Rendering::Common(word.clone()),
        }
        Ok(())
    }

    fn statement(&self) -> TokenStream {
        let member = &self.member;
        let name = &self.shown_name;
        match &self.rendering {
            Rendering::ByType => quote! {
                crate::event::fields::ListAs::list_as(&self.#member, #name, out);
            },
            Rendering::Skipped => TokenStream::new(),
            Rendering::Common(function) => quote! {
                crate::event::fields::#function(&self.#member, #name, out);
            },
            Rendering::Own(function) => quote! { #function(&self.#member, out); },
        }
    }
}
