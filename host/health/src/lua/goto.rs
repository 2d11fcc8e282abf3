//! `goto continue` for Luau, which has `continue` and no `goto`.
//!
//! The two mean the same if the label is in the innermost loop around the jump and nothing of that loop's body runs after
//! it. The label may stand in an `if` or `do` that ends the body: scripts of Argo CD do that. Anything else is refused.
//! Line numbers stay as they are.

use super::token::Token;

#[derive(Default)]
struct Block {
    kind: Kind,
    /// Line of a jump, here or in a block inside, that has not met its label yet.
    jump: Option<usize>,
    /// Line of a label after which this block, or this branch of an `if`, must end.
    label: Option<usize>,
    /// The same two, of earlier branches of an `if`.
    earlier_jump: Option<usize>,
    earlier_label: Option<usize>,
    /// A `for` or `while` waits for its `do`.
    in_loop_header: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Kind {
    #[default]
    Function,
    Loop,
    Plain,
}

pub(super) fn rewrite(source: &str, tokens: &[Token<'_>]) -> Result<String, String> {
    let mut edits: Vec<(&Token<'_>, &str)> = Vec::new();
    let mut block = Block::default();
    let mut outer = Vec::new();
    let mut tokens = tokens.iter();
    while let Some(token) = tokens.next() {
        if !matches!(token.text, "end" | "until" | "else" | "elseif" | ";") {
            refuse(block.label)?;
        }
        let mut expect = |text| tokens.next().filter(|next| next.text == text).ok_or_else(|| unsupported(token.line));
        match token.text {
            "goto" => {
                // `continue` must be the last statement of its block; `goto` need not.
                edits.extend([(token, "do"), (expect("continue")?, "continue end")]);
                block.jump = Some(token.line);
            }
            "::" => {
                edits.extend([(token, " "), (expect("continue")?, ""), (expect("::")?, "do end ")]);
                (block.jump, block.label) = (None, Some(token.line));
            }
            "for" | "while" => block.in_loop_header = true,
            "function" | "repeat" | "do" | "if" => {
                let kind = match token.text {
                    "function" => Kind::Function,
                    "repeat" => Kind::Loop,
                    "do" if std::mem::take(&mut block.in_loop_header) => Kind::Loop,
                    _ => Kind::Plain,
                };
                outer.push(std::mem::replace(&mut block, Block { kind, ..Block::default() }));
            }
            "else" | "elseif" => {
                block.earlier_jump = block.jump.take().or(block.earlier_jump);
                block.earlier_label = block.label.take().or(block.earlier_label);
            }
            "end" | "until" => {
                let ended = std::mem::replace(&mut block, outer.pop().unwrap_or_default());
                let (jump, label) = (ended.jump.or(ended.earlier_jump), ended.label.or(ended.earlier_label));
                match ended.kind {
                    Kind::Plain => (block.jump, block.label) = (block.jump.or(jump), label),
                    Kind::Loop => refuse(jump)?,
                    Kind::Function => refuse(jump.or(label))?,
                }
            }
            _ => {}
        }
    }
    refuse(block.jump.or(block.label))?;
    let mut rewritten = source.to_owned();
    for (token, text) in edits.into_iter().rev() {
        rewritten.replace_range(token.offset..token.offset + token.text.len(), text);
    }
    Ok(rewritten)
}

fn refuse(line: Option<usize>) -> Result<(), String> {
    line.map_or(Ok(()), |line| Err(unsupported(line)))
}

fn unsupported(line: usize) -> String {
    format!("line {line}: goto is supported only as `goto continue`, with `::continue::` ending the innermost loop")
}
