// Draws the console again after its state has changed, once for all changes of a task.

let draw = () => {};
let scheduled = false;

/** @param {() => void} drawConsole */
export function onRedraw(drawConsole) {
    draw = drawConsole;
}

export function redraw() {
    if (!scheduled) {
        scheduled = true;
        queueMicrotask(() => {
            scheduled = false;
            draw();
        });
    }
}
